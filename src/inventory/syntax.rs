//! Explains the errors of the YAML parser. Its own messages exist only in English and use the terms of the YAML specification.

use granit_parser::{ErrorKind, ScanError};

use super::problem::ValueError;
use crate::language::{Text, choose, tr};

const CHECK_LINES: Text = Text(
    "check this line and the lines above it for wrong indentation, or a missing bracket, quote or colon",
    "请检查这一行及上面几行：缩进要用空格并对齐，括号、引号和冒号不能遗漏",
);
const QUOTE_IT: Text =
    Text("if it is part of a value, put the whole value in quotes", "如果它是值的一部分，请给整个值加上引号");

/// Says what is wrong and how to correct it.
pub(super) fn explain(error: &ScanError) -> ValueError {
    let kind = error.kind();
    let known = bracket_mistake(kind)
        .or_else(|| quote_mistake(kind))
        .or_else(|| line_mistake(kind))
        .or_else(|| character_mistake(kind));

    match known {
        Some((message, hint)) => invalid(&message, hint),
        None => invalid(&tr!("{}", "解析器报告 `{}`", error.info()), CHECK_LINES),
    }
}

fn invalid(message: &str, hint: Text) -> ValueError {
    ValueError::new(tr!("invalid YAML: {message}", "不是有效的 YAML：{message}"), hint)
}

fn bracket_mistake(kind: &ErrorKind) -> Option<(String, Text)> {
    let separate = Text(
        "check this line and the lines above it: separate the items with commas, and close every bracket",
        "请检查这一行及上面几行：各项之间要用逗号分隔，括号要成对",
    );

    Some(match kind {
        ErrorKind::UnclosedFlowCollection { open } => (
            tr!("this `{open}` is never closed", "这个 `{open}` 没有闭合"),
            Text("add the closing bracket", "请补上右括号"),
        ),
        ErrorKind::MismatchedFlowCollectionEnd { open, close } => (
            tr!("`{open}` is closed by `{close}`", "`{open}` 与 `{close}` 不配对"),
            Text("close `[` with `]`, and `{` with `}`", "`[` 要用 `]` 闭合，`{` 要用 `}` 闭合"),
        ),
        ErrorKind::MisplacedFlowCollectionEnd => (
            tr!("this closing bracket has no opening bracket", "这个右括号没有对应的左括号"),
            Text("remove it, or add the opening bracket", "请删除它，或补上左括号"),
        ),
        ErrorKind::ExpectedFlowSequenceSeparator => {
            (tr!("a `,` or `]` is missing", "缺少 `,` 或 `]`"), separate)
        }
        ErrorKind::ExpectedFlowMappingSeparator => {
            (tr!("a `,` or `}}` is missing", "缺少 `,` 或 `}}`"), separate)
        }
        ErrorKind::InvalidFlowScalarIndent | ErrorKind::InvalidIndentation => (
            tr!(
                "a bracket above is still open, or this line is not indented enough",
                "上面的括号没有闭合，或者这一行的缩进不够"
            ),
            Text(
                "add the missing `]` or `}`, or indent this line",
                "请补上缺少的 `]` 或 `}`，或增加这一行的缩进",
            ),
        ),
        ErrorKind::BlockEntryInFlowCollection | ErrorKind::PlainScalarStartsWithDashFlowIndicator => (
            tr!("`-` cannot start an item inside brackets", "括号中的项不能以 `-` 开头"),
            Text(
                "format a list either as `[a, b]`, or with one `- item` per line",
                "列表要么写成 `[a, b]`，要么每行写一个 `- item`",
            ),
        ),
        // Despite their names, the parser returns these wherever it expects a value and finds something else.
        ErrorKind::ExpectedNodeContent
        | ErrorKind::UnexpectedEof
        | ErrorKind::UnexpectedEofFlowSequence
        | ErrorKind::UnexpectedEofFlowMapping
        | ErrorKind::UnexpectedEofImplicitFlowMapping
        | ErrorKind::UnexpectedEofBlockSequence
        | ErrorKind::UnexpectedEofBlockMapping => (
            tr!("a value is missing here", "这里缺少一个值"),
            Text(
                "remove the extra comma or bracket, or add the value",
                "请删除多余的逗号或括号，或补上这个值",
            ),
        ),
        _ => return None,
    })
}

fn quote_mistake(kind: &ErrorKind) -> Option<(String, Text)> {
    Some(match kind {
        ErrorKind::UnclosedQuotedScalar
        | ErrorKind::InvalidQuotedScalarIndent
        | ErrorKind::DocumentIndicatorInQuotedScalar => (
            tr!("a quote is not closed", "引号没有闭合"),
            Text(
                "add the closing quote on this line or on a line above it",
                "请在这一行或上面的行中补上引号",
            ),
        ),
        ErrorKind::InvalidTrailingSingleQuotedScalar | ErrorKind::InvalidTrailingDoubleQuotedScalar => (
            tr!("there is more text after the closing quote", "引号结束后还有其他内容"),
            Text(
                "put the whole value in one pair of quotes, and check for a missing quote or comma",
                "请把整个值放在一对引号中，并检查是否漏了引号或逗号",
            ),
        ),
        ErrorKind::UnknownQuotedScalarEscape
        | ErrorKind::InvalidQuotedScalarHexEscape
        | ErrorKind::InvalidUnicodeEscape => (
            tr!(
                "a backslash in double quotes starts an invalid escape sequence",
                "双引号中的反斜杠构成了无效的转义序列"
            ),
            Text(
                "use single quotes, or write each backslash as `\\\\`",
                "请改用单引号，或把每个反斜杠写成 `\\\\`",
            ),
        ),
        _ => return None,
    })
}

fn line_mistake(kind: &ErrorKind) -> Option<(String, Text)> {
    Some(match kind {
        ErrorKind::SimpleKeyExpected | ErrorKind::InvalidSimpleKey => (
            tr!("a `:` is missing after a key", "键的后面缺少 `:`"),
            Text("format each setting as `key: value`", "每项设置都要写成 `key: value`"),
        ),
        ErrorKind::InvalidColonPlacement | ErrorKind::MappingValueNotAllowed => (
            tr!("this `:` is unexpected", "这里不应该出现 `:`"),
            Text(
                "check the lines above for a missing `:` or closing bracket; quote any value that contains `: `",
                "请检查上面几行是否漏了 `:` 或右括号；含有 `: ` 的值要加引号",
            ),
        ),
        ErrorKind::ExpectedBlockMappingKey => {
            (tr!("a key was expected here", "这里应该是一个键"), CHECK_LINES)
        }
        ErrorKind::ExpectedBlockSequenceEntry => (
            tr!("a list item was expected here", "这里应该是一个列表项"),
            Text(
                "start each item with `- `, and indent all items equally",
                "每一项都要以 `- ` 开头，并且缩进相同",
            ),
        ),
        ErrorKind::BlockSequenceEntryNotAllowed => (
            tr!("a list item cannot start here", "列表项不能从这里开始"),
            Text(
                "put each `- item` on a line of its own, or use `[a, b]`",
                "每个 `- item` 要单独占一行，或者写成 `[a, b]`",
            ),
        ),
        ErrorKind::CommentInterceptedScalar
        | ErrorKind::ExpectedDocumentStart
        | ErrorKind::InvalidDocumentEnd
        | ErrorKind::InvalidBlockScalarIndent => (
            tr!("this text is inconsistent with the lines above it", "这里的内容与上面几行衔接不上"),
            CHECK_LINES,
        ),
        _ => return None,
    })
}

fn character_mistake(kind: &ErrorKind) -> Option<(String, Text)> {
    Some(match kind {
        ErrorKind::TabNotAllowed
        | ErrorKind::TabInBlockIndentation
        | ErrorKind::TabInIndentation
        | ErrorKind::TabInPlainScalar
        | ErrorKind::TabAtBlockScalarStart => (
            tr!("a tab is not allowed here", "这里不能使用 Tab"),
            Text("replace it with spaces", "请把它换成空格"),
        ),
        ErrorKind::ExpectedWhitespace
        | ErrorKind::CommentNotSeparated
        | ErrorKind::InvalidBlockEntryWhitespace
        | ErrorKind::InvalidMappingValueWhitespace
        | ErrorKind::FlowMappingValueAdjacentCollection => (
            tr!("a space is missing here", "这里缺少空格"),
            Text("put a space after `:` and `-`, and before `#`", "`:` 和 `-` 的后面、`#` 的前面都要有空格"),
        ),
        ErrorKind::UnexpectedCharacter { character } => {
            let shown = character.escape_debug();
            (tr!("the character `{shown}` is not allowed here", "这里不能使用字符 `{shown}`"), QUOTE_IT)
        }
        _ => {
            let signs = special_signs(kind)?;
            (tr!("{signs} has a special meaning here", "{signs} 在这里有特殊含义"), QUOTE_IT)
        }
    })
}

/// The characters that start the YAML feature in which the error occurred. Users rarely mean that feature.
fn special_signs(kind: &ErrorKind) -> Option<&'static str> {
    Some(match kind {
        ErrorKind::InvalidBlockScalarHeader | ErrorKind::ZeroBlockScalarIndent => {
            choose("`|` or `>`", "`|` 或 `>`")
        }
        ErrorKind::MissingAnchorOrAliasName => choose("`&` or `*`", "`&` 或 `*`"),
        ErrorKind::MappingKeyNotAllowed => "`?`",
        ErrorKind::UndeclaredTagHandle
        | ErrorKind::InvalidGlobalTagCharacter
        | ErrorKind::InvalidTagTerminator
        | ErrorKind::InvalidTagEscape
        | ErrorKind::MissingTagUri
        | ErrorKind::UnclosedVerbatimTag => "`!`",
        ErrorKind::MissingDirectiveName
        | ErrorKind::InvalidDirectiveName
        | ErrorKind::MissingDocumentEndBeforeDirective => "`%`",
        _ => return None,
    })
}
