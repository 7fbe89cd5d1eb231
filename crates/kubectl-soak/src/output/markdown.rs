//! Markdown as text for a terminal.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

const WIDTH: usize = 100;

/// Returns the text without its markup. A row of a table becomes an item with a line for each column.
pub(crate) fn to_text(markdown: &str) -> String {
    let (mut page, mut block) = (String::new(), String::new());
    let (mut titles, mut cells) = (Vec::new(), Vec::new());
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        match event {
            Event::Text(text) | Event::Code(text) => block.push_str(&text.replace('\t', "    ")),
            Event::SoftBreak => block.push(' '),
            Event::Start(Tag::Paragraph | Tag::CodeBlock(_) | Tag::List(_) | Tag::Table(_) | Tag::Heading { .. }) => {
                page.push('\n');
            }
            Event::End(TagEnd::Paragraph | TagEnd::Heading(_)) => page += &fill(&std::mem::take(&mut block), "", ""),
            Event::End(TagEnd::Item) => page += &fill(&std::mem::take(&mut block), "- ", "  "),
            Event::End(TagEnd::CodeBlock) => page += &textwrap::indent(&std::mem::take(&mut block), "    "),
            Event::End(TagEnd::TableCell) => cells.push(std::mem::take(&mut block)),
            Event::End(TagEnd::TableHead) => titles = std::mem::take(&mut cells),
            Event::End(TagEnd::TableRow) => {
                for (column, (title, cell)) in titles.iter().zip(std::mem::take(&mut cells)).enumerate() {
                    page += &fill(&format!("{title}: {cell}"), if column == 0 { "- " } else { "  " }, "    ");
                }
            }
            _ => {}
        }
    }
    page.trim().to_owned()
}

fn fill(text: &str, start: &str, indent: &str) -> String {
    let options = textwrap::Options::new(WIDTH).initial_indent(start).subsequent_indent(indent);
    textwrap::fill(text, options.word_splitter(textwrap::WordSplitter::NoHyphenation).break_words(false)) + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_becomes_layout() {
        let markdown = "### `leak`\n\n**Fix.**\nRead [this](a.md#b):\n\n```go\nclose(a)\n```\n\n- One\n\n\
            | Driver | Setting |\n| --- | --- |\n| JDBC | `socketTimeout` |\n";
        let text = "leak\n\nFix. Read this:\n\n    close(a)\n\n- One\n\n- Driver: JDBC\n  Setting: socketTimeout";
        assert_eq!(to_text(markdown), text);
    }
}
