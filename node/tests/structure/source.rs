//! Parses a crate into its modules and the paths that each one mentions.
//!
//! Macros are not expanded, but their tokens are scanned. An import counts for its whole module, even inside a
//! function. Paths in string literals, as in `#[serde(with = "...")]`, are not seen.

use std::{
    collections::BTreeSet,
    fs, mem,
    path::{Path, PathBuf},
};

use proc_macro2::{TokenStream, TokenTree};
use syn::{
    Attribute, Expr, ExprLit, Item, Lit, Meta, Token, UseTree,
    ext::IdentExt as _,
    punctuated::Punctuated,
    visit::{self, Visit},
};

/// One module, inline or in a file, without its submodules.
#[derive(Default)]
pub struct Module {
    /// Relative to the workspace.
    pub file: PathBuf,
    /// Such as `crate::shell::router`.
    pub path: String,
    /// Every path in the module, with `self`, `super` and imports resolved. A glob import ends in `::*`.
    pub uses: BTreeSet<String>,
    pub imports: Vec<Import>,
    /// The type of each function in an `impl` block.
    pub methods: Vec<String>,
    /// All identifiers, and the keywords `async` and `await`.
    words: BTreeSet<String>,
}

/// `use path as name`. A glob has the name `*`.
#[derive(Clone, PartialEq)]
pub struct Import {
    pub path: String,
    pub name: String,
}

pub fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace")
}

/// Reads the crate whose root is `file`, following its `mod` declarations. Test code is skipped.
pub fn load(file: impl AsRef<Path>) -> Vec<Module> {
    parse(file.as_ref(), &read(file.as_ref()))
}

/// Like [`load`], with the given text for the root.
pub fn parse(file: &Path, text: &str) -> Vec<Module> {
    let mut collector = Collector::new(file.to_owned(), "crate".into(), file.with_file_name(""));
    collector.visit_text(text);
    collector.finish()
}

fn read(file: &Path) -> String {
    fs::read_to_string(workspace().join(file)).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// The segment of `path` that follows `parent`.
pub fn child_of<'a>(parent: &str, path: &'a str) -> Option<&'a str> {
    path.strip_prefix(parent)?.strip_prefix("::")?.split("::").next()
}

impl Module {
    /// Whether the module contains the identifier `name`, or uses the path `name` or anything below it.
    pub fn mentions(&self, name: &str) -> bool {
        self.words.contains(name) || self.uses.iter().any(|path| path == name || child_of(name, path).is_some())
    }

    /// All that `path` may refer to. Each import applies at most once, so that `use time::time` terminates.
    fn resolve(&self, path: &str, imports: &[&Import]) -> Vec<String> {
        let (first, rest) = path.split_at(path.find("::").unwrap_or(path.len()));
        match first {
            "crate" => vec![path.to_owned()],
            "self" | "super" => {
                let mut absolute: Vec<&str> = self.path.split("::").collect();
                for segment in path.split("::") {
                    match segment {
                        "self" => {}
                        "super" => drop(absolute.pop()),
                        name => absolute.push(name),
                    }
                }
                let imported = path.strip_prefix("self::").map(|local| self.resolve(local, imports));
                imported.into_iter().flatten().chain([absolute.join("::")]).collect()
            }
            _ => {
                let mut found = vec![path.to_owned()];
                for import in imports {
                    let expanded = match import.name.as_str() {
                        "*" => format!("{}::{path}", import.path),
                        name if name == first => format!("{}{rest}", import.path),
                        _ => continue,
                    };
                    let others = imports.iter().copied().filter(|other| other != import && other.name != "*");
                    found.extend(self.resolve(&expanded, &others.collect::<Vec<_>>()));
                }
                found
            }
        }
    }
}

/// Visits one module.
struct Collector {
    module: Module,
    /// Where the files of submodules are.
    directory: PathBuf,
    submodules: Vec<Module>,
    /// Paths as written.
    paths: BTreeSet<String>,
    /// Set from a test attribute to the end of the node that carries it. `syn` visits a node's attributes first.
    skipping: bool,
}

impl Collector {
    fn new(file: PathBuf, path: String, directory: PathBuf) -> Self {
        let module = Module { file, path, ..Module::default() };
        Self { module, directory, submodules: Vec::new(), paths: BTreeSet::new(), skipping: false }
    }

    fn visit_text(&mut self, text: &str) {
        let file = syn::parse_file(text).unwrap_or_else(|error| panic!("{}: {error}", self.module.file.display()));
        self.visit_file(&file);
    }

    fn finish(mut self) -> Vec<Module> {
        let imports: Vec<&Import> = self.module.imports.iter().collect();
        self.module.uses = self.paths.iter().flat_map(|path| self.module.resolve(path, &imports)).collect();
        self.submodules.insert(0, self.module);
        self.submodules
    }

    fn add_word(&mut self, word: &str) {
        if !self.skipping {
            self.module.words.insert(word.to_owned());
        }
    }

    fn add_path(&mut self, segments: &[String]) {
        if !self.skipping && !segments.is_empty() {
            self.paths.insert(segments.join("::"));
        }
    }

    fn add_imports(&mut self, prefix: &[String], tree: &UseTree) {
        let below = |ident: &syn::Ident| match ident == "self" && !prefix.is_empty() {
            true => prefix.to_vec(),
            false => [prefix, &[ident.unraw().to_string()]].concat(),
        };
        let (path, name) = match tree {
            UseTree::Path(path) => return self.add_imports(&below(&path.ident), &path.tree),
            UseTree::Group(group) => return group.items.iter().for_each(|tree| self.add_imports(prefix, tree)),
            UseTree::Name(name) => (below(&name.ident), below(&name.ident).pop().expect("a segment")),
            UseTree::Rename(rename) => (below(&rename.ident), rename.rename.unraw().to_string()),
            UseTree::Glob(_) => (prefix.to_vec(), "*".to_owned()),
        };
        let path = path.join("::");
        self.paths.insert(if name == "*" { format!("{path}::*") } else { path.clone() });
        self.module.imports.push(Import { path, name });
    }

    /// The file of a submodule, and the directory of its own submodules.
    fn locate(&self, item: &syn::ItemMod) -> (PathBuf, PathBuf) {
        let directory = self.directory.join(item.ident.unraw().to_string());
        if item.content.is_some() {
            (self.module.file.clone(), directory)
        } else if let Some(path) = item.attrs.iter().find_map(path_attribute) {
            let file = self.module.file.with_file_name(path);
            (file.clone(), file.with_file_name(""))
        } else if workspace().join(&directory).join("mod.rs").exists() {
            (directory.join("mod.rs"), directory)
        } else {
            (directory.with_extension("rs"), directory)
        }
    }
}

/// Visitor methods for the nodes that can carry `#[cfg(test)]`.
macro_rules! attribute_scopes {
    ($($method:ident: $node:ident),* $(,)?) => {$(
        fn $method(&mut self, node: &syn::$node) {
            if !self.skipping {
                visit::$method(self, node);
                self.skipping = false;
            }
        }
    )*};
}

impl Visit<'_> for Collector {
    attribute_scopes! {
        visit_item: Item, visit_impl_item: ImplItem, visit_trait_item: TraitItem, visit_foreign_item: ForeignItem,
        visit_field: Field, visit_field_value: FieldValue, visit_field_pat: FieldPat, visit_variant: Variant,
        visit_stmt: Stmt, visit_expr: Expr, visit_arm: Arm, visit_pat: Pat,
        visit_fn_arg: FnArg, visit_named_arg: NamedArg, visit_generic_param: GenericParam,
    }

    fn visit_attribute(&mut self, attribute: &Attribute) {
        self.skipping |= is_test_only(&attribute.meta);
        visit::visit_attribute(self, attribute);
    }

    fn visit_item_mod(&mut self, item: &syn::ItemMod) {
        item.attrs.iter().for_each(|attribute| self.visit_attribute(attribute));
        if self.skipping {
            return;
        }
        let (file, directory) = self.locate(item);
        let path = format!("{}::{}", self.module.path, item.ident.unraw());
        let mut collector = Collector::new(file.clone(), path, directory);
        match &item.content {
            Some((_, items)) => items.iter().for_each(|item| collector.visit_item(item)),
            None => collector.visit_text(&read(&file)),
        }
        self.submodules.extend(collector.finish());
    }

    fn visit_item_impl(&mut self, block: &syn::ItemImpl) {
        visit::visit_item_impl(self, block);
        if let syn::Type::Path(owner) = &*block.self_ty
            && let Some(name) = owner.path.segments.last()
            && !self.skipping
        {
            let functions = block.items.iter().filter(|item| matches!(item, syn::ImplItem::Fn(_)));
            self.module.methods.extend(functions.map(|_| name.ident.to_string()));
        }
    }

    fn visit_item_use(&mut self, item: &syn::ItemUse) {
        visit::visit_item_use(self, item);
        if !self.skipping {
            self.add_imports(&[], &item.tree);
        }
    }

    /// `pub(in path)` is not a dependency.
    fn visit_visibility(&mut self, _: &syn::Visibility) {}

    fn visit_path(&mut self, path: &syn::Path) {
        self.add_path(&path.segments.iter().map(|segment| segment.ident.unraw().to_string()).collect::<Vec<_>>());
        visit::visit_path(self, path);
    }

    fn visit_ident(&mut self, ident: &syn::Ident) {
        self.add_word(&ident.unraw().to_string());
    }

    fn visit_signature(&mut self, signature: &syn::Signature) {
        if signature.asyncness.is_some() {
            self.add_word("async");
        }
        visit::visit_signature(self, signature);
    }

    fn visit_expr_closure(&mut self, closure: &syn::ExprClosure) {
        visit::visit_expr_closure(self, closure);
        if closure.asyncness.is_some() {
            self.add_word("async");
        }
    }

    fn visit_expr_async(&mut self, block: &syn::ExprAsync) {
        visit::visit_expr_async(self, block);
        self.add_word("async");
    }

    fn visit_expr_await(&mut self, expression: &syn::ExprAwait) {
        visit::visit_expr_await(self, expression);
        self.add_word("await");
    }

    /// Scans the unparsed body of a macro or an attribute for paths and `use` items.
    fn visit_token_stream(&mut self, stream: &TokenStream) {
        // Dropping `$` turns `$crate` into `crate`.
        let tokens: Vec<TokenTree> = stream.clone().into_iter().filter(|token| !is_punct(token, '$')).collect();
        let mut path = Vec::new();
        for (at, token) in tokens.iter().enumerate() {
            match token {
                TokenTree::Group(group) => self.visit_token_stream(&group.stream()),
                TokenTree::Ident(ident) if ident == "use" => {
                    let item = tokens[at..].split_inclusive(|token| is_punct(token, ';')).next().unwrap_or_default();
                    if let Ok(item) = syn::parse2::<Item>(item.iter().cloned().collect()) {
                        self.visit_item(&item);
                    }
                }
                TokenTree::Ident(ident) => {
                    self.visit_ident(ident);
                    // A keyword is no segment, as in `return ::std::fs::read(path)`.
                    if syn::parse2::<syn::Path>(token.clone().into()).is_ok() {
                        path.push(ident.unraw().to_string());
                    }
                    if !continues_path(&tokens[at + 1..]) {
                        self.add_path(&mem::take(&mut path));
                    }
                }
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
        }
    }
}

fn continues_path(tokens: &[TokenTree]) -> bool {
    matches!(tokens, [first, second, TokenTree::Ident(_), ..] if is_punct(first, ':') && is_punct(second, ':'))
}

fn is_punct(token: &TokenTree, character: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == character)
}

/// Matches `test`, `cfg(test)` and `cfg(all(test, ...))`, and the feature `test-util` in place of `test`.
fn is_test_only(meta: &Meta) -> bool {
    match meta {
        Meta::List(list) if list.path.is_ident("cfg") || list.path.is_ident("all") => {
            let conditions = list.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated);
            conditions.is_ok_and(|conditions| conditions.iter().any(is_test_only))
        }
        Meta::List(list) if list.path.is_ident("any") => {
            let conditions = list.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated);
            conditions.is_ok_and(|conditions| conditions.iter().all(is_test_only))
        }
        Meta::NameValue(pair) if pair.path.is_ident("feature") => {
            matches!(&pair.value, Expr::Lit(ExprLit { lit: Lit::Str(name), .. }) if name.value() == "test-util")
        }
        other => other.path().is_ident("test"),
    }
}

fn path_attribute(attribute: &Attribute) -> Option<String> {
    match &attribute.meta.require_name_value().ok()?.value {
        Expr::Lit(ExprLit { lit: Lit::Str(path), .. }) if attribute.path().is_ident("path") => Some(path.value()),
        _ => None,
    }
}
