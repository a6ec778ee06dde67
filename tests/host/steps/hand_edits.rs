//! Files of ours that somebody else has changed.

use std::fs;
use std::path::Path;

use kuboard_ha::facts::requests::{FactRequests, FileRequest};
use kuboard_ha::plan::model::Action;
use kuboard_ha::plan::retire::Role;
use kuboard_ha::resource::Content;
use kuboard_ha::shell::quote;
use serde_json::{Value, json};

use super::{Scratch, in_every_shell};

fn name(path: &Path) -> String {
    path.to_str().unwrap().to_owned()
}

fn content(path: &Path) -> Option<String> {
    fs::read_to_string(path).ok()
}

/// The files that an observation finds written back, and not yet read by their service.
fn written_back(scratch: &Scratch, path: &Path) -> Value {
    let files = [(name(path), FileRequest::Hidden)].into();
    let observed = scratch.observe(&FactRequests { files, ..FactRequests::default() });
    serde_json::to_value(observed.capabilities).unwrap()["written_back"].take()
}

#[test]
fn role_leaves_with_its_files_but_not_with_those_of_another_installer() {
    in_every_shell(|scratch| {
        let [intact, foreign, edited] =
            ["etcd.env", "etcd.service", "kuboard.env"].map(|file| scratch.path(file));
        for path in [&intact, &foreign, &edited] {
            scratch.write(path, &Content::text("ours")).unwrap();
        }
        fs::write(&foreign, "of kubespray").unwrap();
        fs::write(&edited, "by hand").unwrap();

        let files = [&intact, &foreign, &edited].map(|path| name(path));
        let role = Role { name: "", stage: "", units: &[], container: None, files: &files, entry: None };
        scratch.act(Action::Call(role.procedure(String::new(), &[]))).unwrap();

        assert_eq!([content(&intact), content(&edited)], [None, None]);
        assert_eq!(content(&foreign).unwrap(), "of kubespray");
        assert_eq!(content(&scratch.path("kuboard.env.edited")).unwrap(), "by hand");
        assert!(scratch.manifest().is_empty());
    });
}

#[test]
fn changed_configuration_of_a_package_is_not_replaced_by_its_default() {
    in_every_shell(|scratch| {
        let path = scratch.path("haproxy.cfg");
        fs::write(&path, "default").unwrap();
        scratch.write(&path, &Content::text("ours")).unwrap();
        fs::write(&path, "of the user").unwrap();

        let files = [name(&path)];
        let role = Role { name: "", stage: "", units: &[], container: None, files: &files, entry: None };
        scratch.act(Action::Call(role.procedure(String::new(), &[]))).unwrap();

        assert_eq!(content(&path).unwrap(), "of the user");
    });
}

#[test]
fn edit_is_kept_and_its_file_is_unread_until_the_service_has_it() {
    in_every_shell(|scratch| {
        let (path, copy) = (scratch.path("haproxy.cfg"), scratch.path("haproxy.cfg.edited"));
        for text in ["first", "second"] {
            scratch.write(&path, &Content::text(text)).unwrap();
        }
        assert_eq!((content(&copy), written_back(scratch, &path)), (None, Value::Null));

        for edit in ["an edit", "another edit"] {
            fs::write(&path, edit).unwrap();
            scratch.write(&path, &Content::text("second")).unwrap();
            assert_eq!(content(&copy).unwrap(), edit);
        }
        assert_eq!(content(&scratch.path("haproxy.cfg.edited.r1")).unwrap(), "an edit");
        let listed_by_down = scratch.run("created left").unwrap();
        assert!(listed_by_down.contains("haproxy.cfg.edited.r1"), "{listed_by_down}");
        assert_eq!(written_back(scratch, &path), json!([name(&path)]));

        let path_setting = scratch.stub("systemctl", "echo invocation");
        scratch.run(&format!("{path_setting}stamp_unit haproxy.service {}", quote(&name(&path)))).unwrap();
        assert_eq!(written_back(scratch, &path), Value::Null);

        fs::remove_file(&path).unwrap();
        scratch.write(&path, &Content::text("second")).unwrap();
        assert_eq!(written_back(scratch, &path), json!([name(&path)]));
    });
}
