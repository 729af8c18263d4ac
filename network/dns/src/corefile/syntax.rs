//! Text to directives: words, quotes, comments and braces.

use std::iter::Peekable;
use std::str::Chars;

use super::{Directive, Fault};

/// Braces around the plug-ins of a server, and around the options of a plug-in.
const MAX_DEPTH: usize = 2;

/// The server blocks of a Corefile that imports nothing.
pub fn parse(text: &str) -> Result<Vec<Directive>, Fault> {
    let servers = directives(text, 0)?;
    check_servers(&servers).map(|()| servers)
}

/// The lines of a text that stands within `depth` braces.
pub(super) fn directives(text: &str, depth: usize) -> Result<Vec<Directive>, Fault> {
    block(&mut Lexer { rest: text.chars().peekable(), line: 1, outer_depth: depth }, depth)
}

pub(super) fn check_servers(servers: &[Directive]) -> Result<(), Fault> {
    match servers.iter().find(|server| server.block.is_empty()) {
        Some(server) => Err(server.expected("ZONE[:PORT] { PLUGINS }")),
        None if servers.is_empty() => Err(Fault {
            line: 1,
            reason: "there is no server block, such as .:53 { … }".to_owned(),
        }),
        None => Ok(()),
    }
}

/// Replaces `{$NAME}` by the variable of the environment.
pub fn expand_variables(mut text: &str) -> String {
    let mut expanded = String::new();
    while let Some((before, rest)) = text.split_once("{$")
        && let Some((name, behind)) = rest.split_once('}')
    {
        expanded.extend([before, &std::env::var(name).unwrap_or_default()]);
        text = behind;
    }
    expanded + text
}

fn block(lexer: &mut Lexer<'_>, depth: usize) -> Result<Vec<Directive>, Fault> {
    let (opened, mut begins_line) = (lexer.line, true);
    let mut directives: Vec<Directive> = Vec::new();
    while let Some(token) = lexer.token()? {
        let is_word = matches!(token, Token::Word(_));
        match (token, directives.last_mut()) {
            (Token::Word(word), Some(last)) if !begins_line => last.words.push(word),
            (Token::Word(word), _) => {
                let (line, origin) = (lexer.line, String::new());
                directives.push(Directive { line, origin, words: vec![word], block: vec![] });
            }
            (Token::Open, Some(last)) if depth < MAX_DEPTH && last.block.is_empty() => {
                last.block = block(lexer, depth + 1)?;
            }
            (Token::Open, _) => return Err(lexer.fault("unexpected {; is a } missing above?")),
            (Token::Close, _) if depth > lexer.outer_depth => return Ok(directives),
            (Token::Close, _) => return Err(lexer.fault("this } closes nothing")),
            (Token::Newline, _) => {}
        }
        begins_line = !is_word;
    }
    match depth == lexer.outer_depth {
        true => Ok(directives),
        false => Err(Fault { line: opened, reason: "this { is not closed".to_owned() }),
    }
}

enum Token {
    Word(String),
    Open,
    Close,
    Newline,
}

struct Lexer<'a> {
    rest: Peekable<Chars<'a>>,
    line: usize,
    /// Braces around the whole text.
    outer_depth: usize,
}

impl Lexer<'_> {
    fn token(&mut self) -> Result<Option<Token>, Fault> {
        self.take_while(|c| c.is_whitespace() && *c != '\n');
        if self.rest.peek() == Some(&'#') {
            self.take_while(|c| *c != '\n');
        }
        if self.rest.next_if_eq(&'\n').is_some() {
            self.line += 1;
            return Ok(Some(Token::Newline));
        }
        if self.rest.next_if_eq(&'"').is_some() {
            return self.quoted().map(|word| Some(Token::Word(word)));
        }
        let word = self.take_while(|c| !c.is_whitespace() && *c != '#');
        Ok(match word.as_str() {
            "" => None,
            "{" => Some(Token::Open),
            "}" => Some(Token::Close),
            _ => Some(Token::Word(word)),
        })
    }

    /// A backslash escapes only a quote: regular expressions keep theirs.
    fn quoted(&mut self) -> Result<String, Fault> {
        let mut word = String::new();
        while let Some(character) = self.rest.next() {
            match character {
                '"' => {
                    self.line += word.matches('\n').count();
                    return Ok(word);
                }
                '\\' => word.push(self.rest.next_if_eq(&'"').unwrap_or('\\')),
                _ => word.push(character),
            }
        }
        Err(self.fault("a quote is not closed"))
    }

    fn take_while(&mut self, goes_on: fn(&char) -> bool) -> String {
        std::iter::from_fn(|| self.rest.next_if(goes_on)).collect()
    }

    fn fault(&self, reason: &str) -> Fault {
        Fault { line: self.line, reason: reason.to_owned() }
    }
}
