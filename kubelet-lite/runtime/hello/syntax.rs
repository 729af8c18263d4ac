//! The shell's language: POSIX without functions, `case`, here-documents, arithmetic and backquotes.

/// Deepest nesting of commands.
const MAX_DEPTH: usize = 64;
const ENDS_WORD: &str = " \t\n;&|<>()";
const ENDS_LIST: [&str; 7] = ["then", "elif", "else", "fi", "do", "done", "}"];

pub enum Part {
    Text(String),
    /// A name, and the value if it is unset or empty.
    Variable(String, String),
    Output(Command),
}

/// Parts, each with true if it is quoted.
pub type Word = Vec<(Part, bool)>;

pub struct Redirect {
    pub fd: i32,
    pub operator: &'static str,
    pub target: Word,
}

pub enum Command {
    Simple(Vec<Word>),
    List(Vec<Command>),
    Pipeline(Vec<Command>),
    /// The second runs if the success of the first is as given: `&&` and `||`.
    Chain(Box<[Command; 2]>, bool),
    Not(Box<Command>),
    Background(Box<Command>),
    Subshell(Box<Command>),
    Redirected(Box<Command>, Vec<Redirect>),
    If(Box<[Command; 3]>),
    While(Box<[Command; 2]>),
    For(String, Vec<Word>, Box<Command>),
}

pub enum Error {
    /// More lines may complete it.
    Incomplete,
    Invalid(String),
}

type Parsed<T> = Result<T, Error>;

pub fn parse(script: &str) -> Parsed<Command> {
    let mut parser = Parser { rest: script, depth: 0 };
    let list = parser.list()?;
    if parser.rest.is_empty() { Ok(list) } else { Err(parser.unexpected()) }
}

pub fn is_name_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

struct Parser<'a> {
    rest: &'a str,
    depth: usize,
}

impl<'a> Parser<'a> {
    fn unexpected(&self) -> Error {
        match self.rest.lines().next() {
            None => Error::Incomplete,
            Some(line) => {
                Error::Invalid(format!("syntax error, or too much for this shell, at {line:?}"))
            }
        }
    }

    fn eat(&mut self, text: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(text) else { return false };
        self.rest = rest;
        true
    }

    fn require(&mut self, text: &str) -> Parsed<()> {
        if self.eat(text) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn take_while(&mut self, wanted: impl Fn(char) -> bool) -> &'a str {
        let end = self.rest.find(|letter| !wanted(letter)).unwrap_or(self.rest.len());
        let (taken, rest) = self.rest.split_at(end);
        self.rest = rest;
        taken
    }

    fn letter(&mut self) -> Parsed<char> {
        let letter = self.rest.chars().next().ok_or(Error::Incomplete)?;
        self.rest = &self.rest[letter.len_utf8()..];
        Ok(letter)
    }

    fn skip_blanks(&mut self) {
        while self.eat(" ") || self.eat("\t") || self.eat("\\\n") {}
        if self.eat("#") {
            self.take_while(|letter| letter != '\n');
        }
    }

    fn operator(&mut self, text: &str) -> bool {
        self.skip_blanks();
        self.eat(text)
    }

    /// The next word, perhaps on a later line.
    fn peek(&mut self) -> &'a str {
        while self.operator("\n") {}
        self.rest.split(|letter| ENDS_WORD.contains(letter)).next().unwrap_or("")
    }

    fn keyword(&mut self, word: &str) -> bool {
        self.peek() == word && self.eat(word)
    }

    fn list(&mut self) -> Parsed<Command> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(Error::Invalid("commands are nested too deeply".to_owned()));
        }
        let mut commands = Vec::new();
        while !(ENDS_LIST.contains(&self.peek())
            || self.rest.is_empty()
            || self.rest.starts_with(')'))
        {
            let command = self.chain()?;
            let is_background = self.operator("&");
            commands.push(if is_background {
                Command::Background(Box::new(command))
            } else {
                command
            });
            if !(is_background || self.eat(";") || self.eat("\n")) {
                break;
            }
        }
        self.depth -= 1;
        Ok(Command::List(commands))
    }

    fn list_until(&mut self, end: &str) -> Parsed<Command> {
        let list = self.list()?;
        self.require(end).map(|()| list)
    }

    fn chain(&mut self) -> Parsed<Command> {
        let mut command = self.pipeline()?;
        while let Some(operator) = ["&&", "||"].into_iter().find(|text| self.operator(text)) {
            command = Command::Chain(Box::new([command, self.pipeline()?]), operator == "&&");
        }
        Ok(command)
    }

    fn pipeline(&mut self) -> Parsed<Command> {
        let is_negated = self.keyword("!");
        let mut stages = vec![self.command()?];
        while !self.rest.starts_with("||") && self.eat("|") {
            stages.push(self.command()?);
        }
        let command = if stages.len() == 1 { stages.remove(0) } else { Command::Pipeline(stages) };
        Ok(if is_negated { Command::Not(Box::new(command)) } else { command })
    }

    fn command(&mut self) -> Parsed<Command> {
        let compound = self.compound()?;
        let (mut words, mut redirects) = (Vec::new(), Vec::new());
        loop {
            if let Some(redirect) = self.redirect()? {
                redirects.push(redirect);
            } else if compound.is_none()
                && let Some(word) = self.word()?
            {
                words.push(word);
            } else {
                break;
            }
        }
        if compound.is_none() && words.is_empty() && redirects.is_empty() {
            return Err(self.unexpected());
        }
        Ok(Command::Redirected(Box::new(compound.unwrap_or(Command::Simple(words))), redirects))
    }

    fn compound(&mut self) -> Parsed<Option<Command>> {
        Ok(Some(if self.keyword("if") {
            self.branches()?
        } else if self.keyword("while") {
            Command::While(Box::new([self.list_until("do")?, self.list_until("done")?]))
        } else if self.keyword("until") {
            let test = Command::Not(Box::new(self.list_until("do")?));
            Command::While(Box::new([test, self.list_until("done")?]))
        } else if self.keyword("for") {
            self.for_loop()?
        } else if self.keyword("{") {
            self.list_until("}")?
        } else if self.eat("(") {
            Command::Subshell(Box::new(self.list_until(")")?))
        } else {
            return Ok(None);
        }))
    }

    fn branches(&mut self) -> Parsed<Command> {
        let (test, then) = (self.list_until("then")?, self.list()?);
        let otherwise = if self.keyword("elif") {
            self.branches()?
        } else {
            self.keyword("else");
            self.list_until("fi")?
        };
        Ok(Command::If(Box::new([test, then, otherwise])))
    }

    fn for_loop(&mut self) -> Parsed<Command> {
        self.skip_blanks();
        let name = self.take_while(is_name_letter).to_owned();
        self.peek();
        self.require("in")?;
        let mut words = Vec::new();
        while let Some(word) = self.word()? {
            words.push(word);
        }
        self.eat(";");
        self.peek();
        self.require("do")?;
        Ok(Command::For(name, words, Box::new(self.list_until("done")?)))
    }

    fn redirect(&mut self) -> Parsed<Option<Redirect>> {
        self.skip_blanks();
        let start = self.rest;
        let number = ["0", "1", "2"].iter().position(|digit| self.eat(digit));
        let Some(operator) = [">>", ">&", ">", "<"].into_iter().find(|text| self.eat(text)) else {
            self.rest = start;
            return Ok(None);
        };
        let fd = number.map_or(i32::from(operator != "<"), |number| number as i32);
        Ok(Some(Redirect { fd, operator, target: self.word()?.ok_or_else(|| self.unexpected())? }))
    }

    fn word(&mut self) -> Parsed<Option<Word>> {
        self.skip_blanks();
        let (mut word, mut quoted) = (Word::new(), false);
        while quoted || self.rest.starts_with(|letter| !ENDS_WORD.contains(letter)) {
            word.push(match self.letter()? {
                '"' => {
                    quoted = !quoted;
                    (Part::Text(String::new()), true)
                }
                '\'' if !quoted => {
                    let text = self.take_while(|letter| letter != '\'');
                    self.require("'")?;
                    (Part::Text(text.to_owned()), true)
                }
                '\\' if !quoted || self.rest.starts_with(['$', '"', '\\', '`', '\n']) => {
                    (Part::Text(self.letter()?.to_string().replace('\n', "")), true)
                }
                '$' => (self.expansion()?, quoted),
                '`' => return Err(Error::Invalid("use $(…) instead of backquotes".to_owned())),
                first => {
                    let more = self.take_while(|letter| is_name_letter(letter) || letter == '=');
                    (Part::Text(format!("{first}{more}")), quoted)
                }
            });
        }
        Ok(Some(word).filter(|word| !word.is_empty()))
    }

    /// The text after `$`.
    fn expansion(&mut self) -> Parsed<Part> {
        if self.rest.starts_with("((") || self.rest.starts_with('@') {
            return Err(self.unexpected());
        }
        if self.eat("(") {
            return self.list_until(")").map(Part::Output);
        }
        let is_braced = self.eat("{");
        let special = ["?", "$", "!", "#", "*"].into_iter().find(|name| self.eat(name));
        let name = special.unwrap_or_else(|| self.take_while(is_name_letter)).to_owned();
        let mut default = "";
        if is_braced {
            if self.eat(":-") {
                default = self.take_while(|letter| !"}$\"'".contains(letter));
            }
            self.require("}")?;
        }
        Ok(if name.is_empty() {
            Part::Text("$".to_owned())
        } else {
            Part::Variable(name, default.to_owned())
        })
    }
}
