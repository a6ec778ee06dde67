//! What users must know after their data has moved from another Kuboard.

use crate::cli::output::outcome_view::hang;
use crate::cli::output::text::{Canvas, Tone, clean_line, count};
use crate::facts::service::Backup;
use crate::inventory::Inventory;
pub use crate::run::operations::Moved;
use crate::services::kuboard::agent_command;

impl Moved {
    /// The text, ending with a line end.
    pub fn render(&self, inventory: &Inventory, canvas: &Canvas) -> String {
        let mut text = String::new();
        // Commands are not wrapped, so that they can be copied.
        let mut row = |label: &str, value: &str, commands: &[String]| {
            let label = canvas.cell(Some(Tone::Strong), label, 8);
            hang(&mut text, &format!("  {label} "), value, None, canvas);
            text.extend(commands.iter().map(|command| format!("    {command}\n")));
        };
        let Backup { users, clusters, .. } = &self.backup;
        let audit_log = if self.has_audit_log { ", and the audit log" } else { "" };
        row(
            "moved",
            &format!(
                "{} and {} from {}, the same numbers as before{audit_log}",
                count(users, "user"),
                count(clusters, "cluster"),
                self.host
            ),
            &[],
        );
        let url = &inventory.kuboard.url;
        let old_url = self.old_url.as_deref().map(clean_line).unwrap_or_default();
        let moves = old_url.trim_end_matches('/').trim_end_matches(":80") != url.trim_end_matches(":80");
        let address = if moves { format!("the new address is {url}. ") } else { String::new() };
        row("people", &format!("{address}Everyone logs in again, with the same password"), &[]);
        if moves && !self.agent_clusters.is_empty() {
            let names: Vec<String> = self.agent_clusters.iter().map(|name| clean_line(name)).collect();
            row(
                "agents",
                &format!(
                    "these clusters may use an agent, which still connects to the old address: {}. Either give the old address to the \
                     load balancer, and another one to {}. Or install the agent again: in each cluster, run this command with the name \
                     and the token from Kuboard's page of the cluster",
                    names.join(", "),
                    self.host
                ),
                &[agent_command(inventory, "NAME")],
            );
        }
        let way_back = format!("run this as root on {}. Changes since the move are then lost", self.host);
        row("way back", &way_back, &self.way_back);
        text
    }
}
