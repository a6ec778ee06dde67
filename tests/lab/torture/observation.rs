//! The state of the hosts, read by `observe.sh`.

use std::collections::BTreeMap;

use crate::lab::Lab;
use crate::poll::until;

/// The output of one host.
#[derive(Clone, Debug, Default)]
pub struct Observation(Vec<(String, String)>);

impl Observation {
    /// The facts of one kind, without the kind itself.
    pub fn all<'l>(&'l self, kind: &'l str) -> impl Iterator<Item = &'l str> {
        self.0.iter().filter(move |(word, _)| word == kind).map(|(_, rest)| rest.as_str())
    }

    /// The facts `KIND NAME REST`, by name.
    pub fn named<'l>(&'l self, kind: &'l str) -> BTreeMap<&'l str, &'l str> {
        self.all(kind).map(|rest| rest.split_once(' ').unwrap_or((rest, ""))).collect()
    }

    /// The facts `KIND NAME REST` of one name.
    pub fn of<'l>(&'l self, kind: &'l str, name: &'l str) -> impl Iterator<Item = &'l str> {
        self.all(kind).filter_map(move |rest| rest.strip_prefix(name)?.strip_prefix(' '))
    }
}

/// Observes all hosts in parallel. `paths`: more files to read; `full`: also read what runs.
pub fn observe(lab: &Lab, paths: &str, full: bool) -> BTreeMap<String, Observation> {
    let script = format!(
        "FULL={}\nset -- {paths}\n# torture-observe\n{}",
        if full { "yes" } else { "" },
        include_str!("observe.sh")
    );
    std::thread::scope(|scope| {
        let asked: Vec<_> = lab
            .hosts
            .keys()
            .map(|host| {
                let script = &script;
                let ask = move || until(&format!("{host} can be observed"), || lab.try_exec(host, script));
                (host.clone(), scope.spawn(ask))
            })
            .collect();
        asked.into_iter().map(|(host, text)| (host, parse(&text.join().unwrap()))).collect()
    })
}

fn parse(text: &str) -> Observation {
    let split = |line: &str| {
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        (word.to_owned(), rest.to_owned())
    };
    Observation(text.lines().map(split).collect())
}
