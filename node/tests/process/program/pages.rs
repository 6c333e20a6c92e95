//! Static checks of the Markdown pages: links and length.

use std::{fs, path::Path};

use walkdir::{DirEntry, WalkDir};

pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

#[test]
fn the_readme_has_at_most_900_words() {
    let words = fs::read_to_string(root().join("README.md")).unwrap().split_whitespace().count();
    assert!(words <= 900, "it has {words}");
}

#[test]
fn relative_links_lead_to_existing_files_and_headings() {
    let is_source = |entry: &DirEntry| {
        !["target", ".git"].iter().any(|name| entry.file_name() == *name) && !entry.path().join("CACHEDIR.TAG").exists()
    };
    let files = WalkDir::new(root()).into_iter().filter_entry(is_source).flatten().map(DirEntry::into_path);
    let pages: Vec<_> = files.filter(|path| is_page(path)).collect();
    assert!(pages.contains(&root().join("README.md")));
    let broken: Vec<_> =
        pages.iter().flat_map(|page| broken_links(page).into_iter().map(move |to| (page, to))).collect();
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn broken_links_are_found_outside_code() {
    let dir = tempfile::tempdir().unwrap();
    let page = dir.path().join("a.md");
    let text = "# 1. The `ctl` tool\n[a](a.md#1-the-ctl-tool) [b](b.md \"title\") [c](#c) `[d](d)` [e](https://e)\n\
                ```\n# c\n[f](f)\n```\n[g]: g.md\n";
    fs::write(&page, text).unwrap();
    assert_eq!(broken_links(&page), ["b.md", "#c", "g.md"]);
}

fn is_page(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// A page without its fenced code blocks.
fn prose(page: &Path) -> String {
    fs::read_to_string(page).unwrap().split("```").step_by(2).collect()
}

fn broken_links(page: &Path) -> Vec<String> {
    let text: String = prose(page).split('`').step_by(2).collect();
    let inline = text.split("](").skip(1);
    let defined = text.lines().filter_map(|line| Some(line.strip_prefix('[')?.split_once("]: ")?.1));
    let targets = inline.chain(defined).filter_map(|rest| rest.split([')', ' ']).next());
    targets.filter(|target| !target.contains(':') && !resolves(page, target)).map(String::from).collect()
}

fn resolves(page: &Path, target: &str) -> bool {
    let (file, fragment) = target.split_once('#').unwrap_or((target, ""));
    let file = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
    let has_heading = || prose(&file).lines().any(|line| line.starts_with('#') && anchor(line) == fragment);
    file.exists() && (fragment.is_empty() || !is_page(&file) || has_heading())
}

/// The anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    words.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
}
