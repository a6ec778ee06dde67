//! The values of a YAML file with their positions. Copies share their content, so an alias or a variable of a large group needs no memory.

mod build;
mod plain;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::rc::Rc;

use super::problem::Position;
use crate::language::choose;
pub(super) use build::{Dialect, Documents, Limit, ParseError};
pub use plain::LARGEST;
pub(crate) use plain::yaml_scalar;
pub(super) use plain::{parse, parse_up_to};

#[derive(Clone, Debug, Default)]
pub(crate) struct Node {
    pub place: Position,
    pub shape: Shape,
}

#[derive(Clone, Debug, Default)]
pub(crate) enum Shape {
    #[default]
    Null,
    /// As it is written: `3.10` stays `3.10`, and `no` stays `no`.
    Scalar(Rc<str>),
    /// A value of Ansible Vault.
    Encrypted(Rc<str>),
    List(Rc<[Node]>),
    Map(Rc<Mapping>),
}

/// Entries in the order of the file.
#[derive(Clone, Debug, Default)]
pub(crate) struct Mapping {
    entries: Vec<MapEntry>,
    /// The index of each key's first entry.
    indexes: BTreeMap<Rc<str>, usize>,
}

#[derive(Clone, Debug)]
pub(crate) struct MapEntry {
    pub key: Rc<str>,
    pub key_place: Position,
    pub value: Node,
    /// Whether the value is a written `null`, as generators print an unset variable. A key that was left empty is not.
    pub is_unset: bool,
}

impl Node {
    /// For a value from outside YAML.
    pub fn of_text(text: &str, line: usize) -> Self {
        Self { place: Position::of_line(line), shape: Shape::Scalar(text.into()) }
    }

    pub fn entries(&self) -> &[MapEntry] {
        if let Shape::Map(mapping) = &self.shape { mapping } else { &[] }
    }

    pub fn items(&self) -> &[Self] {
        if let Shape::List(items) = &self.shape { items } else { &[] }
    }

    pub fn text(&self) -> Option<&str> {
        if let Shape::Scalar(text) = &self.shape { Some(text) } else { None }
    }

    pub fn is_empty(&self) -> bool {
        matches!(self.shape, Shape::Null) || self.text() == Some("")
    }

    /// The value at a path of keys.
    pub fn get(&self, path: &[&str]) -> Option<&Self> {
        path.iter().try_fold(self, |node, key| match &node.shape {
            Shape::Map(mapping) => Some(&mapping[*mapping.indexes.get(*key)?].value),
            _ => None,
        })
    }

    /// An empty text counts as absent, as for kubectl and Ansible.
    pub fn text_at(&self, path: &[&str]) -> Option<&str> {
        self.get(path)?.text().filter(|text| !text.is_empty())
    }

    pub fn entries_at(&self, key: &str) -> &[MapEntry] {
        self.get(&[key]).map_or(&[], Self::entries)
    }

    /// The keys of the mapping at `key`, the items of a list there, or a single name: each with its value, if it has one.
    pub fn names_at(&self, key: &str) -> Vec<MapEntry> {
        let Some(names) = self.get(&[key]) else { return Vec::new() };
        let single = |name: &Self| match &name.shape {
            Shape::Scalar(text) if !text.is_empty() => {
                Some(MapEntry::new(text.clone(), name.place, Self::default()))
            }
            _ => None,
        };
        let listed = names.items().iter().chain([names]).filter_map(single);
        listed.chain(names.entries().iter().cloned()).collect()
    }

    /// The same mapping with only these keys.
    pub fn only(&self, keys: &[&str]) -> Self {
        let entries = self.entries().iter().filter(|entry| keys.contains(&&*entry.key));
        Mapping::with_duplicates(entries.cloned().collect()).into_value(self.place.line)
    }

    /// The kind of value, as named in messages.
    pub fn kind(&self) -> &'static str {
        match self.shape {
            Shape::Null => choose("an empty value", "空值"),
            Shape::Scalar(_) | Shape::Encrypted(_) => choose("a single value", "单个值"),
            Shape::List(_) => choose("a list", "列表"),
            Shape::Map(_) => choose("a mapping", "映射"),
        }
    }
}

impl MapEntry {
    fn new(key: Rc<str>, key_place: Position, value: Node) -> Self {
        Self { key, key_place, value, is_unset: false }
    }
}

impl Mapping {
    /// Keeps duplicate keys, so that the reader can report them.
    fn with_duplicates(entries: Vec<MapEntry>) -> Self {
        let mut indexes = BTreeMap::new();
        for (index, entry) in entries.iter().enumerate() {
            indexes.entry(entry.key.clone()).or_insert(index);
        }
        Self { entries, indexes }
    }

    pub fn set(&mut self, key: &str, value: Node) {
        self.extend([MapEntry::new(key.into(), value.place, value)]);
    }

    /// Of two equal keys the later one wins, as in Ansible.
    pub fn extend(&mut self, entries: impl IntoIterator<Item = MapEntry>) {
        for entry in entries {
            let index = *self.indexes.entry(entry.key.clone()).or_insert(self.entries.len());
            match self.entries.get_mut(index) {
                Some(earlier) => *earlier = entry,
                None => self.entries.push(entry),
            }
        }
    }

    pub fn into_value(self, line: usize) -> Node {
        Node { place: Position::of_line(line), shape: Shape::Map(Rc::new(self)) }
    }
}

impl Deref for Mapping {
    type Target = [MapEntry];

    fn deref(&self) -> &[MapEntry] {
        &self.entries
    }
}
