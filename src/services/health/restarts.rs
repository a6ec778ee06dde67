//! Services that work now, but that systemd had to restart again and again.

use crate::language::tr;
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{Finding, Severity};
use crate::services::Service;

const NOTICED: u32 = 3;

pub(super) fn report(builder: &mut PlanBuilder<'_>) {
    for service in Service::RESTRICTED {
        let unit = service.unit();
        for host in service.hosts(builder.inventory) {
            let running = builder.observed.host(host).filter(|observed| observed.runs(&unit));
            let count = running.and_then(|observed| Some(observed.units.get(&unit)?.as_ref()?.restarts));
            let Some(count) = count.filter(|count| *count >= NOTICED) else { continue };

            let message = tr!(
                "{unit} is running, but systemd has restarted it {count} times.",
                "{unit} 正在运行，但已被 systemd 重启了 {count} 次。"
            );
            let hint = tr!(
                "check the log on the host to see why the service exited, then reset the count:\n  journalctl -u {unit} -n 100 --no-pager\n  systemctl reset-failed {unit}",
                "请在主机上查看它退出的原因，再把计数清零：\n  journalctl -u {unit} -n 100 --no-pager\n  systemctl reset-failed {unit}"
            );
            builder.find(Finding::on(host, Severity::Warning, "unit.crash-loop", message).hint(hint));
        }
    }
}
