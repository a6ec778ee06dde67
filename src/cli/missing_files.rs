//! What to say if this machine lacks files or secrets of the inventory. The hosts have them.

use crate::cli::output::console::Console;
use crate::cli::output::findings_view::findings_view;
use crate::cli::secrets;
use crate::cli::site::Site;
use crate::codes::NOT_COMPARED;
use crate::inventory::Inventory;
use crate::language::{choose, tr};
use crate::plan::model::{Finding, Severity};
use crate::services::common::unread::unread;

/// The note of a command that works without them.
pub(super) fn note(inventory: &Inventory) -> Option<Finding> {
    let mut keys: Vec<String> = unread(inventory).into_iter().map(|unread| unread.key).collect();
    keys.extend(secrets::missing(inventory).iter().map(secrets::key));
    if keys.is_empty() {
        return None;
    }

    keys.sort();
    let message = tr!(
        "Not compared with the hosts, because this machine lacks them: {}.",
        "本机缺少以下内容，所以没有与主机比较：{}。",
        keys.join(choose(", ", "、"))
    );
    Some(Finding::cluster(Severity::Note, NOT_COMPARED, message))
}

/// Prints that note, for a command that prints no findings.
pub(super) fn say_note(site: &Site, console: &Console) {
    if let Some(note) = site.not_compared()
        && !console.is_quiet()
    {
        console.say(&findings_view(std::slice::from_ref(note), console.stderr_canvas()));
    }
}
