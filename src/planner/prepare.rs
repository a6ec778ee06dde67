//! Conflicts with a Kuboard that a migration stops before the new services start.

use crate::codes::{KUBOARD_FOREIGN_CONTAINER, PORT_TAKEN};
use crate::plan::model::Finding;
use crate::resource::HostName;

/// Findings about something that runs on a host in place of the new services.
const CONFLICTS: [&str; 2] = [PORT_TAKEN, KUBOARD_FOREIGN_CONTAINER];

/// Whether a finding is such a conflict on the host `beside`.
pub(crate) fn is_conflict(finding: &Finding, beside: &HostName) -> bool {
    finding.host.as_ref() == Some(beside) && CONFLICTS.contains(&finding.code.as_str())
}
