//! An immutable B+ tree in the cell's [`History`]. It is bulk-loaded bottom-up, so each node is written once, after its
//! children.

use serde::{Deserialize, Serialize};
use stakehold_raft::history::{History, Place};

use super::filing::Filing;

/// A written node: its first key and its location.
pub(crate) type Child<K> = (K, Place);

/// A node whose keys ascend. Keys may repeat.
#[derive(Debug, Serialize, Deserialize)]
pub enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Inner(Vec<(K, Place)>),
}

/// The unfinished inner node of each level, lowest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Levels<K>(Vec<Vec<Child<K>>>);

impl<K> Default for Levels<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Copy> Levels<K> {
    /// Adds a written leaf. `width` is the capacity of a node, at least 2, and `put` writes an inner node.
    pub(crate) fn add_leaf(&mut self, leaf: Child<K>, width: usize, mut put: impl FnMut(Vec<Child<K>>) -> Place) {
        self.add(0, leaf, width, &mut put);
    }

    /// Writes the unfinished nodes and returns the root, or `None` if there was no leaf.
    pub fn finish(mut self, width: usize, mut put: impl FnMut(Vec<Child<K>>) -> Place) -> Option<Child<K>> {
        let mut level = 0;
        loop {
            match self.0.get(level)?[..] {
                [root] if level + 1 == self.0.len() => return Some(root),
                _ => self.close(level, width, &mut put),
            }
            level += 1;
        }
    }

    fn add(&mut self, level: usize, child: Child<K>, width: usize, put: &mut impl FnMut(Vec<Child<K>>) -> Place) {
        if self.0.len() == level {
            self.0.push(Vec::new());
        }
        self.0[level].push(child);
        if self.0[level].len() >= width {
            self.close(level, width, put);
        }
    }

    fn close(&mut self, level: usize, width: usize, put: &mut impl FnMut(Vec<Child<K>>) -> Place) {
        let children = std::mem::take(&mut self.0[level]);
        let Some(&(first, _)) = children.first() else { return };
        let place = put(children);
        self.add(level + 1, (first, place), width, put);
    }
}

/// Writes trees of [`Node`]s.
pub(crate) struct Writer<'a> {
    pub history: &'a mut History,
    pub filing: Filing,
}

impl Writer<'_> {
    pub fn put(&mut self, node: &impl Serialize) -> Place {
        self.history.put(node, self.filing.volume_bytes)
    }

    /// Appends entries whose keys ascend from the tree's last.
    pub fn append<K: Copy + Serialize, V: Serialize>(
        &mut self,
        tree: &mut Levels<K>,
        entries: impl Iterator<Item = (K, V)>,
    ) {
        let (mut entries, width) = (entries.peekable(), self.filing.lines);
        while let Some(&(first, _)) = entries.peek() {
            let place = self.put(&Node::Leaf(entries.by_ref().take(width).collect()));
            tree.add_leaf((first, place), width, |children| self.put(&Node::<K, ()>::Inner(children)));
        }
    }

    pub fn finish<K: Copy + Serialize>(&mut self, tree: Levels<K>) -> Option<Child<K>> {
        tree.finish(self.filing.lines, |children| self.put(&Node::<K, ()>::Inner(children)))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Ascending,
    Descending,
}

/// A depth-first walk that skips the subtrees which its caller does not need.
#[derive(Debug)]
pub(crate) struct Walk<K> {
    direction: Direction,
    /// The nodes to visit, each with an inclusive upper bound of its keys if one is known.
    stack: Vec<(Child<K>, Option<K>)>,
}

impl<K: Copy> Walk<K> {
    pub fn new(roots: impl IntoIterator<Item = Child<K>>, direction: Direction) -> Self {
        Self { direction, stack: roots.into_iter().map(|root| (root, None)).collect() }
    }

    /// The next node for whose lowest key and upper bound `is_needed` holds.
    pub(crate) fn next_node(&mut self, is_needed: impl Fn(K, Option<K>) -> bool) -> Option<Place> {
        loop {
            let &((low, place), high) = self.stack.last()?;
            if is_needed(low, high) {
                return Some(place);
            }
            self.stack.pop();
        }
    }

    /// Visits that node. Returns a leaf's entries in the walk's direction.
    pub fn visit<V>(&mut self, node: Node<K, V>) -> Vec<(K, V)> {
        let high = self.stack.pop().and_then(|(_, high)| high);
        let (mut entries, children) = match node {
            Node::Leaf(entries) => (entries, Vec::new()),
            Node::Inner(children) => (Vec::new(), children),
        };
        let highs = children.iter().skip(1).map(|(low, _)| Some(*low)).chain([high]);
        let known = self.stack.len();
        self.stack.extend(children.iter().copied().zip(highs));
        match self.direction {
            Direction::Ascending => self.stack[known..].reverse(),
            Direction::Descending => entries.reverse(),
        }
        entries
    }
}
