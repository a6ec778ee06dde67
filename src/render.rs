//! Renders templates. An undefined value is an error. Secrets are placeholders: a template contains
//! `{{ secret("questdb-password", "systemd-env") }}` and never sees the value.

use std::cell::RefCell;

use minijinja::syntax::SyntaxConfig;
use minijinja::{Environment, Error, ErrorKind, UndefinedBehavior, Value};

use crate::resource::{Content, Part, SecretForm};
use crate::secret::SecretId;

/// Marks the ends of a placeholder in rendered text; templates and validated values never contain it.
const FRAME: char = '\u{1}';

/// A built-in template.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Template {
    /// The path below `templates/`, as in `etcd/etcd.env`.
    pub name: &'static str,
    /// The text of the file.
    pub text: &'static str,
}

/// Names a file below `templates/`, which is read at compile time.
#[macro_export]
macro_rules! template {
    ($name:expr) => {
        $crate::render::Template {
            name: $name,
            text: include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/templates/", $name, ".j2")),
        }
    };
}

/// A template that could not be rendered: a bug in this program, or in the validation of a value.
#[derive(Debug, thiserror::Error)]
#[error("template {name} could not be rendered")]
pub struct RenderError {
    /// The template.
    pub name: &'static str,
    /// The error of minijinja.
    #[source]
    pub source: Error,
}

/// Renders a template. Lines with only a block tag are removed; the last newline is kept.
/// Make the values with [`minijinja::context!`], and wrap lists of structs in [`minijinja::value::Serde`].
pub fn render(template: Template, values: &Value) -> Result<Content, RenderError> {
    fill(template, values).map_err(|source| RenderError { name: template.name, source })
}

fn fill(template: Template, values: &Value) -> Result<Content, Error> {
    thread_local! {
        /// Has the compiled templates, because a plan renders each of them many times.
        static COMPILED: RefCell<Option<Environment<'static>>> = const { RefCell::new(None) };
    }

    COMPILED.with_borrow_mut(|compiled| {
        let environment = match compiled {
            Some(environment) => environment,
            None => compiled.insert(environment()?),
        };
        if !environment.get_template(template.name).is_ok_and(|known| known.source() == template.text) {
            environment.add_template(template.name, template.text)?;
        }
        parts(&environment.get_template(template.name)?.render(values)?)
    })
}

fn environment() -> Result<Environment<'static>, Error> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_syntax(
        SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).keep_trailing_newline(true).build()?,
    );
    environment.set_auto_escape_callback(|_| minijinja::AutoEscape::None);
    environment.add_function("secret", placeholder);
    Ok(environment)
}

fn placeholder(id: &str, form: &str) -> String {
    format!("{FRAME}{id} {form}{FRAME}")
}

fn parts(rendered: &str) -> Result<Content, Error> {
    let mut parts = Vec::new();
    for (index, piece) in rendered.split(FRAME).enumerate() {
        if index % 2 == 0 {
            if !piece.is_empty() {
                parts.push(Part::Text(piece.to_owned()));
            }
            continue;
        }
        let broken = || Error::new(ErrorKind::InvalidOperation, format!("bad secret placeholder {piece:?}"));
        let (id, form) = piece.split_once(' ').ok_or_else(broken)?;
        let form = match form {
            "raw" => SecretForm::Raw,
            "url" => SecretForm::Url,
            "systemd-env" => SecretForm::SystemdEnv,
            _ => return Err(broken()),
        };
        parts.push(Part::Secret { id: SecretId::new(id), form });
    }
    Ok(Content(parts))
}

#[cfg(test)]
mod tests {
    use minijinja::context;

    use super::*;

    const SAMPLE: Template = Template {
        name: "sample",
        text: "A={{ a }}\n{% if b %}\nB\n{% endif %}\nP={{ secret('p', 'url') }}@\n",
    };

    #[test]
    fn secrets_become_parts() {
        let content = render(SAMPLE, &context! { a => 1, b => false }).unwrap();
        assert_eq!(
            content.0,
            vec![
                Part::Text("A=1\nP=".into()),
                Part::Secret { id: SecretId::new("p"), form: SecretForm::Url },
                Part::Text("@\n".into()),
            ]
        );
    }

    #[test]
    fn undefined_values_are_errors() {
        assert!(render(SAMPLE, &context! { a => 1 }).is_err());
        assert!(render(SAMPLE, &context! { b => true }).is_err());
    }
}
