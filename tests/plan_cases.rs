//! Every `.case` file in `plan_cases/` is a test. Its YAML head describes the hosts and what is wanted of them. The expected
//! plan follows after a line `---`, and lists only the direct predecessors of each job. To add a case, write its head and run
//! with `UPDATE_EXPECT=1`, which writes the plan and leaves the head alone.
//!
//! Every plan is linted as well, and must be the same and wholly translated in Chinese. The exit code of `check` must predict
//! that of `up`. `messages.txt` has the text of all findings, preconditions and reasons, so that a changed word changes one
//! file. `questions.txt` has the last screens before a confirmation.
//!
//! - `inventory`: a file in `inventories/`, `with` a merge patch on it: what is wanted.
//! - `base`: `bare` machines, or ones that `up` left `running` with the inventory `was` (the same file unless said),
//!   `was-with` a merge patch on it.
//! - `events`: what happened since (see `world/events.rs`), in order.
//! - `goal`: `rotate-secrets`, `rotate-agent-key`, `adopt`, `back-up`, `abandon-restore`, `accept-data-loss`,
//!   `down`, `uninstall`, `delete-data`, `prepare` or `restore SOURCE`; otherwise the hosts match the inventory.
//! - `member`: the host whose data `restore` saves as SOURCE first.
//! - `why`: why the cluster lacks TLS, unless it is about TLS or about the cluster of Kuboard's manual.
//! - `show`: only jobs with this in their name are listed, the others counted.
//! - `patch`: a merge patch on the facts that a look gives then, for what no event says.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use expect_test::expect_file;
use kuboard_ha::internals::cli::output::findings::{Detail, Notices};
use kuboard_ha::internals::cli::output::plan::intent::Intent;
use kuboard_ha::internals::cli::output::plan::question::question;
use kuboard_ha::internals::cli::output::plan::summary::plan_summary;
use kuboard_ha::internals::cli::output::plan::{PlanView, Waits};
use kuboard_ha::internals::cli::output::status::status_view;
use kuboard_ha::internals::cli::output::text::{Canvas, columns};
use kuboard_ha::internals::facts::Facts;
use kuboard_ha::internals::in_chinese;
use kuboard_ha::internals::inventory::Inventory;
use kuboard_ha::internals::plan::goal::Goal;
use kuboard_ha::internals::plan::model::{
    Action, Finding, Job, JobId, Planning, Reason, Risk, Severity, Step,
};
use kuboard_ha::internals::plan::title::step_title;
use kuboard_ha::internals::planner::lint::lint;
use kuboard_ha::internals::planner::plan;
use kuboard_ha::internals::status::Verdict;
use world::cache::Cache;
use world::language::{english_lines, has_chinese};
use world::sampling;

/// The inventory, the facts, the goal and the plan of a case.
fn planned(path: &Path) -> Arc<(Inventory, Facts, Goal, Planning)> {
    static CASES: Cache<Arc<(Inventory, Facts, Goal, Planning)>> = Cache::empty();
    CASES.get(path, || {
        let (inventory, facts) = world::cases::facts(path);
        let goal = world::cases::goal(path);
        let planning = plan(&inventory, &facts, &goal);
        Arc::new((inventory, facts, goal, planning))
    })
}

fn case(path: &Path) -> datatest_stable::Result<()> {
    static UNUSED: Cache<Vec<String>> = Cache::empty();
    let (inventory, facts, goal, planning) = &*planned(path);
    let mut shown = without_standing_notes(inventory, planning.clone());
    keep_direct_predecessors(&mut shown.plan.jobs);
    let mut rest = String::new();
    if let Some(prefix) = world::cases::read(path)["show"].as_str() {
        let all = shown.plan.jobs.len();
        shown.plan.jobs.retain(|job| job.id.as_str().contains(prefix));
        rest = format!("and {} more jobs\n", all - shown.plan.jobs.len());
    }
    expect_plan(path, &(listing(&shown) + &rest))?;

    // The lint expects that nothing is left for `up`.
    let mut breaches =
        if matches!(goal, Goal::Down(_)) { Vec::new() } else { lint(inventory, facts, planning) };
    breaches.extend(wide_rows(goal, inventory, facts, planning));
    breaches.extend(incomplete_question(goal, inventory, facts, planning, "log in"));
    if sampling::seed_for(path).is_multiple_of(sampling::count("KUBOARD_HA_CHINESE_EVERY", 8, 1)) {
        in_chinese(|| {
            let chinese = plan(inventory, facts, goal);
            breaches.extend(untranslated(&chinese, planning, facts));
            breaches.extend(wide_rows(goal, inventory, facts, &chinese));
            breaches.extend(incomplete_question(goal, inventory, facts, &chinese, "登录"));
        });
    }
    breaches.extend(false_reassurances(goal, inventory, facts, planning));
    breaches.extend(hidden_losses(goal, inventory, facts, planning));
    breaches.extend(
        planning
            .findings
            .iter()
            .flat_map(|finding| &finding.hint)
            .flat_map(|hint| world::danger::violations(hint)),
    );
    if *goal == Goal::Converge {
        breaches.extend(wrong_check(path, inventory, facts, planning)?);
    }
    breaches.extend(exposures(path, goal, planning));
    breaches.extend(UNUSED.get(inventory, || unused_arguments(inventory)));
    if breaches.is_empty() { Ok(()) } else { Err(breaches.join("\n").into()) }
}

fn expect_plan(path: &Path, found: &str) -> std::io::Result<()> {
    let (head, expected) = world::cases::head_and_plan(path);
    let text = [&head, world::cases::SEPARATOR, found].concat();

    // `expect_file!` would truncate the file while other tests read its head.
    if found != expected && std::env::var_os("UPDATE_EXPECT").is_some() {
        let new = path.with_extension("new");
        std::fs::write(&new, &text)?;
        std::fs::rename(new, path)?;
    }
    expect_file![std::path::absolute(path)?].assert_eq(&text);
    Ok(())
}

/// The transitive reduction of `after`. A plan lists each job after its predecessors.
fn keep_direct_predecessors(jobs: &mut [Job]) {
    let mut ancestors: BTreeMap<JobId, BTreeSet<JobId>> = BTreeMap::new();
    for job in jobs {
        let indirect: BTreeSet<JobId> = job.after.iter().flat_map(|id| &ancestors[id]).cloned().collect();
        ancestors.insert(job.id.clone(), &job.after | &indirect);
        job.after = &job.after - &indirect;
    }
}

/// What the steps of the plan let others reach or read on the simulated hosts, which know nothing of a `patch`.
fn exposures(path: &Path, goal: &Goal, planning: &Planning) -> Vec<String> {
    let mut world = world::cases::world(path);
    let without_patch = has_patch(path).then(|| plan(&world.inventory, &world.observe(), goal));
    let planning = without_patch.as_ref().unwrap_or(planning);
    let before = world.exposures();

    let mut found = BTreeSet::new();
    for (job, step) in planning.plan.steps().filter(|_| !planning.is_blocked()) {
        if world.step(&job.host, step).is_err() {
            break;
        }
        found.extend(world.exposures().difference(&before).cloned());
    }
    found.into_iter().collect()
}

fn has_patch(path: &Path) -> bool {
    !world::cases::read(path)["patch"].is_null()
}

/// The rows of the printed plan that do not fit 80 columns. A path or an address stays whole, on a row of its own.
fn wide_rows(goal: &Goal, inventory: &Inventory, facts: &Facts, planning: &Planning) -> Vec<String> {
    let view = PlanView { cluster: "kuboard", planning, notices: &Notices::default(), facts, diff: false };
    let intent = Intent::new(inventory, "", goal, facts, planning);
    let text = view.render(&intent, Waits::Listed, &Canvas { width: 80, ..Canvas::PLAIN });

    let is_one_word = |row: &str| {
        row.strip_prefix("        ").is_some_and(|rest| !rest.trim_end_matches(',').contains([' ', ',']))
    };
    let wide = text.lines().filter(|row| columns(row) > 80 && !is_one_word(row));
    wide.map(|row| format!("wider than 80 columns: {row}")).collect()
}

/// Whether `up --yes` ends blocked. The simulated hosts run its plans, unless the case has facts that only a patch gives.
fn up_ends_blocked(path: &Path, inventory: &Inventory, facts: &Facts, first: &Planning) -> bool {
    let mut world = (!has_patch(path)).then(|| world::cases::world(path));
    let (mut facts, mut planning) = (facts.clone(), first.clone());
    for _ in 0..5 {
        if planning.is_blocked() || planning.plan.is_empty() {
            break;
        }
        // Deleted records free the disk that a patch has filled.
        if planning.findings.iter().any(|finding| finding.code == "questdb.deletes-records") {
            return false;
        }
        facts = match &mut world {
            Some(world) => {
                if world.run(&planning, usize::MAX).is_err() {
                    return false;
                }
                world.pass_time();
                world.observe()
            }
            None => world::after(inventory, facts, &planning),
        };
        planning = plan(inventory, &facts, &Goal::Converge);
    }
    planning.is_blocked()
}

/// `check` ends with 5 if `up` would. Otherwise it does so only if a repair lifts the block.
fn wrong_check(
    path: &Path,
    inventory: &Inventory,
    facts: &Facts,
    planning: &Planning,
) -> datatest_stable::Result<Option<String>> {
    let is_blocked = up_ends_blocked(path, inventory, facts, planning);
    // The program takes long to start. The sample leaves out only cases whose first plan shows how `up` ends.
    let is_obvious = is_blocked == planning.is_blocked() && !planning.is_first_part;
    if is_obvious
        && !sampling::seed_for(path).is_multiple_of(sampling::count("KUBOARD_HA_CHECK_EVERY", 40, 1))
    {
        return Ok(None);
    }

    let folder = tempfile::tempdir()?;
    let (file, saved) = (folder.path().join("inventory.yaml"), folder.path().join("facts.json"));
    world::cases::save_inventory(path, &file);
    std::fs::write(&saved, serde_json::to_vec(facts)?)?;
    let output = Command::new(env!("CARGO_BIN_EXE_kuboard-ha"))
        .arg("check")
        .arg(file)
        .arg("--facts")
        .arg(saved)
        .output()?;

    let repairs = planning.findings.iter().any(|finding| finding.code == "plan.only-repair");
    let expected = match (facts.has_unreachable_host(), is_blocked || repairs) {
        (true, _) => 4,
        (false, true) => 5,
        (false, false) => 0,
    };
    let printed = String::from_utf8([output.stdout, output.stderr].concat())?;
    Ok((output.status.code() != Some(expected))
        .then(|| format!("check must end with {expected}, not with {}:\n{printed}", output.status)))
}

/// Probes run without `set -u`, so a misspelt argument would be empty without an error.
fn unused_arguments(inventory: &Inventory) -> Vec<String> {
    let mut procedures = Vec::new();
    for host in inventory.hosts.keys() {
        let requests = kuboard_ha::internals::services::requests(inventory, host);
        procedures.extend(requests.probes.into_iter().map(|probe| probe.procedure));
        procedures.extend(requests.http.into_iter().filter_map(|request| Some(request.next?.0)));
    }

    let mut unused = Vec::new();
    for procedure in procedures {
        let is_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
        // In `$((a + b))`, names have no `$`.
        let is_used = |name: &str| {
            procedure.text.split('$').skip(1).any(|after| match after.strip_prefix("((") {
                Some(sum) => sum
                    .lines()
                    .take(1)
                    .flat_map(|line| line.split(|letter| !is_name(letter)))
                    .any(|word| word == name),
                None => after.trim_start_matches('{').split(|letter| !is_name(letter)).next() == Some(name),
            })
        };
        let names = procedure.args.keys().filter(|name| !is_used(name));
        unused.extend(names.map(|name| format!("the probe {} does not use ${name}", procedure.name)));
    }
    unused
}

const SCREEN: Canvas = Canvas { width: 80, colour: false, terminal: true };

fn asks(planning: &Planning) -> bool {
    !planning.is_blocked()
        && (planning.plan.risk() > Risk::None || has_code(planning, &["inventory.turns-off"]))
}

fn has_code(planning: &Planning, parts: &[&str]) -> bool {
    let serious = planning.findings.iter().filter(|finding| finding.severity != Severity::Note);
    serious.into_iter().any(|finding| parts.iter().any(|part| finding.code.as_str().contains(part)))
}

/// Each sentence that says that all is well, if a screen has it beside a contrary fact.
fn false_reassurances(goal: &Goal, inventory: &Inventory, facts: &Facts, planning: &Planning) -> Vec<String> {
    let notices = &Notices::new(inventory, facts, planning, Detail::Normal);
    let verdict = kuboard_ha::internals::status::status(inventory, facts, planning);
    let intent = Intent::new(inventory, "", goal, facts, planning);
    let mut screens = PlanView { cluster: "kuboard", planning, notices, facts, diff: false }.render(
        &intent,
        Waits::Listed,
        &SCREEN,
    );
    if asks(planning) {
        screens += &question(inventory, goal, facts, planning, &SCREEN);
    }
    if *goal == Goal::Converge {
        screens += &status_view(&verdict, facts, notices, &SCREEN);
    }
    let screens = screens.split_whitespace().collect::<Vec<_>>().join(" ");

    let (plan, is_partial) = (&planning.plan, planning.is_first_part);
    let is_pressing = has_code(planning, &["public-", "certificate-expires", "exposed"]);
    let has_work = !plan.is_empty() || planning.is_blocked() || is_pressing;
    let has_warning = notices.findings.iter().any(|finding| finding.severity == Severity::Warning);
    let has_drift = !verdict.drift.is_empty() || planning.is_blocked();
    let ends_feature = plan.steps().any(|(job, step)| {
        let removes = ["backup.off-site", "backup.no-audit-log", "monitoring.remove"];
        let is_unwanted = inventory.backup.copy_to.is_none() && inventory.monitoring.is_none();
        is_unwanted && !step.is_minor() && removes.iter().any(|name| job.id.as_str().starts_with(name))
    });
    let loses =
        plan.risk() == Risk::Replace || ends_feature || has_code(planning, &["deletes", "begins-empty"]);

    let claims = [
        ("nothing to do".to_owned(), has_work),
        ("Nothing to do".to_owned(), has_drift || has_warning || verdict.verdict != Verdict::Healthy),
        ("is healthy.".to_owned(), has_drift || facts.has_unreachable_host()),
        (format!("all {} hosts match", facts.hosts.len()), !plan.is_empty() || !facts.without.is_empty()),
        ("No changes on".to_owned(), is_partial),
        ("No running service is restarted".to_owned(), is_partial || plan.risk() > Risk::None),
        ("Nothing will be replaced or lost".to_owned(), is_partial || loses),
        ("Users can still log in during this run".to_owned(), is_partial),
        ("Users can still log in".to_owned(), verdict.verdict == Verdict::Down),
    ];
    let wrong = claims.into_iter().filter(|(claim, is_contrary)| *is_contrary && screens.contains(claim));
    wrong.map(|(claim, _)| format!("the screens say `{claim}` beside a contrary fact")).collect()
}

/// The steps that delete or replace something, but that the summary of their host does not show as such.
fn hidden_losses(goal: &Goal, inventory: &Inventory, facts: &Facts, planning: &Planning) -> Vec<String> {
    let mut hidden = Vec::new();
    for (job, step) in planning.plan.steps().filter(|(_, step)| step.risk == Risk::Replace) {
        let mut plan = planning.plan.clone();
        plan.jobs.retain(|other| other.host == job.host);
        let summary = plan_summary(inventory, goal, facts, &plan, &Canvas { width: 1000, ..SCREEN });

        let title = step_title(step);
        let deletes_data =
            title.starts_with("delete") && ["data", "records"].iter().any(|word| title.contains(word));
        if summary.contains("only steps") || deletes_data && !summary.contains("delete") {
            hidden.push(format!("the summary hides `{title}`: {summary}"));
        }
    }
    hidden
}

/// All that `up` prints in two emergencies, up to its question.
fn emergencies(path: &Path) -> datatest_stable::Result<()> {
    let mut found = String::new();
    for name in ["emergency-host-replaced", "emergency-two-hosts-lost"] {
        let (inventory, facts, goal, planning) = &*planned(&world::cases::named(name));
        let notices = Notices::new(inventory, facts, planning, Detail::Normal).render(&SCREEN);
        let view =
            PlanView { cluster: "kuboard", planning, notices: &Notices::default(), facts, diff: false };
        let screen =
            view.confirmation(&Intent::new(inventory, "", goal, facts, planning), Waits::Folded, &SCREEN);
        let _ = writeln!(found, "# {name}\n{notices}\n{}\n", screen.trim_end());
    }
    expect_file![std::path::absolute(path)?].assert_eq(&found);
    Ok(())
}

/// Whether the step stops a service that the screen lists with the others that its host loses.
fn is_among_lost_roles(screen: &str, job: &Job, step: &Step) -> bool {
    let flat = |text: &str| text.split_whitespace().collect::<String>();
    let title = flat(&step_title(step));
    [("stop", "andremoveits", "theirsecrets"), ("停止", "并删除它的", "它们的")].iter().any(
        |(verb, its, their)| {
            let Some((service, _)) = title.strip_prefix(verb).and_then(|rest| rest.split_once(its)) else {
                return false;
            };
            let mut paragraphs = screen.split("\n! ").map(flat);
            paragraphs.any(|text| [job.host.as_str(), service, their].iter().all(|word| text.contains(word)))
        },
    )
}

/// What the last screen before a confirmation lacks.
fn incomplete_question(
    goal: &Goal,
    inventory: &Inventory,
    facts: &Facts,
    planning: &Planning,
    about_logins: &str,
) -> Option<String> {
    if !asks(planning) {
        return None;
    }

    let screen = question(inventory, goal, facts, planning, &SCREEN);
    let fits = screen.lines().count() <= 24 && screen.lines().all(|line| columns(line) <= 80);
    // Without case and spaces, "log in" also matches "Logins".
    let flat = |text: &str| text.to_lowercase().split_whitespace().collect::<String>();

    let replacing = planning
        .plan
        .steps()
        .filter(|(_, step)| step.risk == Risk::Replace && !matches!(goal, Goal::Down(_)));
    // The question names both members of a replacement, in place of the step that removes the old one.
    let names_replacement = screen.contains("with a new member") || screen.contains("上的新成员");
    let mut needed: Vec<String> = replacing
        .filter(|(job, _)| !(names_replacement && job.id.as_str().starts_with("etcd.remove-")))
        .filter(|(_, step)| !step.is_minor())
        .take(3)
        .filter(|(job, step)| !is_among_lost_roles(&screen, job, step))
        .map(|(_, step)| step_title(step))
        .collect();
    let restores = planning.findings.iter().filter(|finding| finding.code == "backup.restore");
    needed.extend(restores.map(|finding| finding.message.clone()));
    needed.extend(inventory.kuboard.is_present().then(|| about_logins.to_owned()));
    needed.retain(|text| !flat(&screen).contains(&flat(text)));
    (!fits || !needed.is_empty())
        .then(|| format!("the question is too large, or lacks {needed:?}:\n{screen}"))
}

/// Each different question, with the first case that asks it.
fn questions(path: &Path) -> datatest_stable::Result<()> {
    let (mut found, mut seen) = (String::new(), BTreeSet::new());
    for case in world::cases::all() {
        let (inventory, facts, goal, planning) = &*planned(&case);
        if !asks(planning) {
            continue;
        }
        let screen = question(inventory, goal, facts, planning, &SCREEN);
        let words: BTreeSet<String> = screen
            .split_whitespace()
            .filter(|word| !word.contains(|c: char| c.is_ascii_digit()))
            .map(str::to_owned)
            .collect();
        if seen.insert(words) {
            let _ = writeln!(found, "# {}{}\n", world::cases::name(&case), screen.trim_end());
        }
    }
    expect_file![std::path::absolute(path)?].assert_eq(&found);
    Ok(())
}

/// The texts of a plan that are not wholly Chinese. It must do the same as the English plan.
fn untranslated(chinese: &Planning, english: &Planning, facts: &Facts) -> Vec<String> {
    assert_eq!(effect(chinese), effect(english));

    let plan = &chinese.plan;
    let mut sentences: Vec<String> = plan.steps().map(|(_, step)| step_title(step)).collect();
    sentences.extend(plan.jobs.iter().flat_map(|job| &job.guards).map(|guard| guard.title.clone()));
    sentences.extend(chinese.findings.iter().map(|finding| finding.message.clone()));
    let mut missing: Vec<String> = sentences.iter().filter(|text| !has_chinese(text)).cloned().collect();

    sentences.extend(plan.stages.iter().map(|stage| stage.title.clone()));
    sentences.extend(plan.steps().map(|(_, step)| step.reason.to_string()));
    let with_prose = chinese.findings.iter().filter(|finding| !has_configuration(finding));
    sentences.extend(with_prose.filter_map(|finding| finding.hint.clone()));
    let from_hosts = LazyCell::new(|| serde_json::to_string(facts).unwrap());
    for text in &sentences {
        missing
            .extend(english_lines(text, |words| from_hosts.contains(words)).into_iter().map(str::to_owned));
    }
    missing.into_iter().map(|text| format!("not Chinese: {text}")).collect()
}

/// What a plan does to the hosts, and the codes of its findings.
fn effect(planning: &Planning) -> Vec<String> {
    let mut lines: Vec<String> = planning
        .findings
        .iter()
        .map(|found| format!("{:?} {} {:?}", found.severity, found.code, found.host))
        .collect();
    lines.sort();
    for (job, step) in planning.plan.steps() {
        let action = match &step.action {
            Action::Call(procedure) | Action::Await(procedure) => procedure.script(),
            other => serde_json::to_string(other).unwrap(),
        };
        lines.push(format!("{} {:?} {} {:?} {action}", job.id, job.after, step.resource, step.risk));
    }
    lines
}

/// A plan and its findings, with one line per job and step and without prose.
fn listing(planning: &Planning) -> String {
    let mut text = String::new();
    for finding in &planning.findings {
        let host = finding.host.as_ref().map(|host| format!(" {host}")).unwrap_or_default();
        let _ = writeln!(text, "{:?} {}{host}", finding.severity, finding.code);
    }
    for job in &planning.plan.jobs {
        let after: Vec<&str> = job.after.iter().map(JobId::as_str).collect();
        let after = if after.is_empty() { String::new() } else { format!(" after {}", after.join(" ")) };
        let _ = writeln!(text, "{}{after}", job.id);
        for guard in &job.guards {
            let _ = writeln!(text, "  precondition {}", guard.test.name);
        }
        for step in &job.steps {
            let why = match &step.reason {
                Reason::Missing => ": missing".to_owned(),
                Reason::Differs(what) => format!(": {what}"),
                Reason::Needed(_) => String::new(),
            };
            let risk = match step.risk {
                Risk::None => String::new(),
                risk => format!(" [{risk:?}]"),
            };
            let _ = writeln!(text, "  {} {}{why}{risk}", action(step), step.resource);
        }
    }
    if planning.plan.is_empty() {
        text += "nothing to do\n";
    }
    text
}

fn action(step: &Step) -> String {
    let action = serde_json::to_value(&step.action).unwrap_or_default();
    action["do"].as_str().unwrap_or_default().to_owned()
}

/// The texts in the plans of all cases. Of texts that differ only in words with digits, such as addresses, one is kept.
fn messages(path: &Path) -> datatest_stable::Result<()> {
    let mut texts: BTreeMap<String, BTreeMap<String, String>> = BTreeMap::new();
    let mut add = |heading: String, text: String| {
        let words = text.split_whitespace().filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
        texts.entry(heading).or_default().entry(words.collect::<Vec<_>>().join(" ")).or_insert(text);
    };
    for case in world::cases::all() {
        let (.., planning) = &*planned(&case);
        for finding in &planning.findings {
            add(finding.code.to_string(), finding_text(finding));
        }
        for job in &planning.plan.jobs {
            for guard in &job.guards {
                add(format!("precondition {}", guard.test.name), guard.title.clone());
            }
            for Step { reason, resource, .. } in &job.steps {
                if let Reason::Needed(why) = reason {
                    let kind = resource.to_string();
                    let kind = kind.split(':').next().unwrap_or_default();
                    add(format!("reason {kind}"), why.clone());
                }
            }
        }
    }
    let mut found = String::new();
    for (heading, texts) in &texts {
        let unique: BTreeSet<&String> = texts.values().collect();
        let _ = writeln!(found, "# {heading}");
        for text in unique {
            let _ = writeln!(found, "{text}");
        }
        found.push('\n');
    }
    expect_file![std::path::absolute(path)?].assert_eq(&found);
    Ok(())
}

/// Whether the hint is a complete configuration, which has its own expected file.
fn has_configuration(finding: &Finding) -> bool {
    finding.severity == Severity::Note && finding.hint.as_ref().is_some_and(|hint| hint.lines().count() > 8)
}

fn finding_text(finding: &Finding) -> String {
    let hint = finding.hint.as_deref().unwrap_or_default();
    let shown = hint.lines().take(if has_configuration(finding) { 1 } else { usize::MAX });
    let lines: Vec<&str> = finding.message.lines().chain(shown).collect();
    lines.join("\n  ")
}

/// Notes that every plan of this inventory carries are not what a case is about.
fn without_standing_notes(inventory: &Inventory, mut planning: Planning) -> Planning {
    planning.findings.retain(|found| {
        found.severity != Severity::Note || !findings_on_bare_hosts(inventory).contains(found)
    });
    planning
}

fn findings_on_bare_hosts(inventory: &Inventory) -> Vec<Finding> {
    static FINDINGS: Cache<Vec<Finding>> = Cache::empty();
    FINDINGS.get(inventory, || plan(inventory, &world::bare(inventory), &Goal::Converge).findings)
}

datatest_stable::harness! {
    { test = case, root = "tests/plan_cases", pattern = r"\.case$" },
    { test = messages, root = "tests/plan_cases", pattern = r"messages\.txt$" },
    { test = emergencies, root = "tests/plan_cases", pattern = r"emergencies\.txt$" },
    { test = questions, root = "tests/plan_cases", pattern = r"questions\.txt$" },
}
