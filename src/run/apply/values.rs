//! Values of secrets that this machine passes to hosts: from the user, from another host, or new certificates. They stay in memory.

use std::collections::{BTreeMap, BTreeSet};

use super::batch;
use crate::host::HostError;
use crate::language::tr;
use crate::plan::model::{Action, SecretChange, Step};
use crate::resource::HostName;
use crate::run::certificates;
use crate::secret::{Secret, SecretId};

/// The values that the user supplied, and those read from hosts.
pub(super) struct SecretValues<'a> {
    cluster: &'a str,
    supplied: &'a BTreeMap<SecretId, Secret<String>>,
    /// `None` while the value is being read.
    read: BTreeMap<(HostName, SecretId), Option<Value>>,
    /// What no host has been asked for yet.
    requests: BTreeMap<HostName, Vec<SecretId>>,
}

/// A value, or why it could not be read.
type Value = Result<Secret<String>, String>;

impl<'a> SecretValues<'a> {
    pub(super) fn new(cluster: &'a str, supplied: &'a BTreeMap<SecretId, Secret<String>>) -> Self {
        Self { cluster, supplied, read: BTreeMap::new(), requests: BTreeMap::new() }
    }

    /// Notes the secrets that must be read for these steps. Returns whether the steps can already run.
    pub(super) fn request(&mut self, steps: &[Step]) -> bool {
        let mut is_ready = true;
        for source in batch::secrets(steps).filter_map(|(_, source)| source) {
            let value = self.read.entry(source).or_insert_with_key(|(from, id)| {
                self.requests.entry(from.clone()).or_default().push(id.clone());
                None
            });
            is_ready &= value.is_some();
        }
        is_ready
    }

    /// The secrets to read now. Those of the hosts in `later` stay noted.
    pub(super) fn take_requests(&mut self, later: &BTreeSet<HostName>) -> BTreeMap<HostName, Vec<SecretId>> {
        let (kept, taken) =
            std::mem::take(&mut self.requests).into_iter().partition(|(from, _)| later.contains(from));
        self.requests = kept;
        taken
    }

    /// Whether this secret of a host has been read.
    pub(super) fn has(&self, source: &(HostName, SecretId)) -> bool {
        matches!(self.read.get(source), Some(Some(Ok(_))))
    }

    /// Adds the result of reading a secret on a host.
    pub(super) fn add(
        &mut self,
        from: HostName,
        id: SecretId,
        result: Result<Option<Secret<String>>, HostError>,
    ) {
        let value = match result {
            Ok(Some(value)) => match id.original().fault(value.reveal()) {
                Some(fault) => Err(tr!(
                    "the secret {id} on {from} {fault}, so it was not copied. Move its file aside on {from}, then run \
                     `kuboard-ha up` again",
                    "{from} 上的敏感信息 {id} {fault}，所以没有复制。请在 {from} 上移开该文件，再次执行 `kuboard-ha up`"
                )),
                None => Ok(value),
            },
            Ok(None) => Err(tr!("{from} does not have the secret {id}", "{from} 上没有敏感信息 {id}")),
            Err(error) => Err(error.message),
        };
        self.read.insert((from, id), Some(value));
    }

    /// Remembers the values that these steps have copied to a host, so that they need not be read there.
    pub(super) fn add_copies(&mut self, host: &HostName, steps: &[Step]) {
        for step in steps {
            if let Action::Secret { change: SecretChange::Copy { .. }, .. } = step.action {
                for (id, value) in self.of_step(step) {
                    self.read.insert((host.clone(), id), Some(value));
                }
            }
        }
    }

    /// The values to send before these steps. If one is missing, the step that needs it fails.
    pub(super) fn values(&self, steps: &[Step]) -> Vec<(SecretId, Secret<String>)> {
        let all = steps.iter().flat_map(|step| self.of_step(step));
        all.filter_map(|(id, value)| Some((id, value.ok()?))).collect()
    }

    /// Why the value that a step needs is missing; `None` if it is not.
    pub(super) fn missing(&self, step: &Step) -> Option<String> {
        self.of_step(step).into_iter().find_map(|(_, value)| value.err())
    }

    /// The values of one step, except those that are still being read.
    fn of_step(&self, step: &Step) -> Vec<(SecretId, Value)> {
        let change = if let Action::Secret { change, .. } = &step.action { Some(change) } else { None };
        let value = |(id, source): (SecretId, Option<(HostName, SecretId)>)| {
            let value = match (change, source) {
                (Some(SecretChange::Authority), _) => certificates::authority(),
                (Some(SecretChange::SelfSigned { names }), _) => certificates::self_signed(names),
                (Some(SecretChange::Issue { host, address, .. }), Some(key)) => {
                    let authority = self.read.get(&key)?.clone()?;
                    authority
                        .and_then(|authority| certificates::issue(self.cluster, &authority, host, *address))
                }
                (_, Some(key)) => self.read.get(&key)?.clone()?,
                (_, None) => {
                    let supplied = self.supplied.get(&id.original()).cloned();
                    supplied.ok_or_else(|| {
                        tr!("no value was given for the secret {id}", "没有给出敏感信息 {id} 的值")
                    })
                }
            };
            Some((id, value))
        };
        batch::secrets(std::slice::from_ref(step)).filter_map(value).collect()
    }
}
