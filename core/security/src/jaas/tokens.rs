//! The words, quoted texts and signs of JAAS, as Java's tokenizer tells them apart.

use super::JaasError;

pub(super) enum Token {
    /// A word, or what stood between quotes.
    Text(String),
    Sign(char),
    End,
}

pub(super) struct Tokens<'a> {
    whole: &'a str,
    rest: &'a str,
    /// Where the last token began, in bytes.
    at: usize,
}

impl<'a> Tokens<'a> {
    pub(super) fn new(text: &'a str) -> Tokens<'a> {
        Tokens {
            whole: text,
            rest: text,
            at: 0,
        }
    }

    /// Something else should stand where the last token does.
    pub(super) fn wrong(&self, expected: &'static str) -> JaasError {
        let before = self.whole.get(..self.at).unwrap_or_default();
        let in_line = before.rsplit('\n').next().unwrap_or_default();
        JaasError {
            expected,
            line: before.matches('\n').count() + 1,
            column: in_line.chars().count() + 1,
        }
    }

    pub(super) fn text(&mut self, expected: &'static str) -> Result<String, JaasError> {
        match self.next()? {
            Token::Text(text) => Ok(text),
            _ => Err(self.wrong(expected)),
        }
    }

    pub(super) fn sign(&mut self, sign: char, expected: &'static str) -> Result<(), JaasError> {
        match self.next()? {
            Token::Sign(found) if found == sign => Ok(()),
            _ => Err(self.wrong(expected)),
        }
    }

    pub(super) fn next(&mut self) -> Result<Token, JaasError> {
        self.skip_blanks_and_comments();
        self.at = self.whole.len() - self.rest.len();
        let word_end = self.rest.find(|letter| !is_of_word(letter));
        let (word, behind) = self.rest.split_at(word_end.unwrap_or(self.rest.len()));
        if !word.is_empty() {
            self.rest = behind;
            return Ok(Token::Text(word.to_owned()));
        }
        Ok(match self.take_if(|_| true) {
            None => Token::End,
            Some(quote @ ('"' | '\'')) => Token::Text(self.quoted(quote)?),
            Some(sign) => Token::Sign(sign),
        })
    }

    fn skip_blanks_and_comments(&mut self) {
        loop {
            self.rest = self.rest.trim_start_matches(|letter| letter <= ' ');
            let comment = match (self.rest.strip_prefix("//"), self.rest.strip_prefix("/*")) {
                (Some(comment), _) => comment.split_once(['\n', '\r']),
                (_, Some(comment)) => comment.split_once("*/"),
                _ => return,
            };
            self.rest = comment.map_or("", |(_, behind)| behind);
        }
    }

    fn take_if(&mut self, fits: impl Fn(char) -> bool) -> Option<char> {
        let mut letters = self.rest.chars();
        let letter = letters.next().filter(|letter| fits(*letter))?;
        self.rest = letters.as_str();
        Some(letter)
    }

    fn quoted(&mut self, quote: char) -> Result<String, JaasError> {
        let mut text = String::new();
        loop {
            match self.take_if(|letter| !matches!(letter, '\n' | '\r')) {
                Some('\\') => text.extend(self.escaped()),
                Some(letter) if letter == quote => return Ok(text),
                Some(letter) => text.push(letter),
                None => return Err(self.wrong("a closing quote")),
            }
        }
    }

    /// What a backslash makes of the letters behind it.
    fn escaped(&mut self) -> Option<char> {
        Some(match self.take_if(|_| true)? {
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            first @ '0'..='7' => {
                let mut code = first.to_digit(8)?;
                for _ in 0..if first <= '3' { 2 } else { 1 } {
                    let Some(digit) = self.take_if(|letter| letter.is_digit(8)) else {
                        break;
                    };
                    code = code * 8 + digit.to_digit(8)?;
                }
                char::from_u32(code)?
            }
            other => other,
        })
    }
}

fn is_of_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '.' | '-' | '_' | '$' | '*') || letter >= '\u{a0}'
}
