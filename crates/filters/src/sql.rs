//! Conditions in the syntax of SQL, as JMS's selectors have it, by recursive descent.
//!
//! Many protocols have only text in their headers. So a field that spells a number or a boolean counts as one, unless it is compared with a text.

use ticketrail_core::filter::{Expression, Field, Node, Operator, PROPERTIES, Value};
use ticketrail_core::limits::FILTER_DEPTH_MAX;

use crate::invalid::{Result, check_name, shallow, too_deep};
use crate::like::push_literal;
use crate::service_bus;
use crate::tokens::{Kind, Token, quoted, token_at};

const KEYWORDS: [&str; 9] = [
    "AND", "OR", "NOT", "IS", "NULL", "IN", "LIKE", "ESCAPE", "BETWEEN",
];

/// Whose rules apply to names and numbers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    Ours,
    /// No paths, a minus without spaces, and numbers in octal and hexadecimal.
    Selector,
    /// The scopes `sys` and `user`, names in brackets, `EXISTS`, and a minus without spaces.
    ServiceBus,
}

pub(crate) fn parse(text: &str, syntax: Syntax) -> Result<Expression> {
    let (next, end) = token_at(text, 0)?;
    let mut parser = Parser {
        text,
        next,
        end,
        depth: 0,
        syntax,
    };
    let condition = parser.condition(Parser::or)?;
    let expected = match parser.next.source {
        _ if parser.next.kind == Kind::End => return Ok(condition),
        "==" => "write `=`",
        "&&" => "write AND",
        "||" => "write OR",
        "[" => "leave the index out: a test of an array passes if one of its elements does",
        _ => "AND, OR or the end must follow",
    };
    parser.next.refuse(expected)
}

struct Parser<'a> {
    text: &'a str,
    next: Token<'a>,
    /// Where `next` ends.
    end: usize,
    depth: usize,
    syntax: Syntax,
}

type Rule<'a> = fn(&mut Parser<'a>) -> Result<Expression>;

impl<'a> Parser<'a> {
    fn or(&mut self) -> Result<Expression> {
        self.joined("OR", Operator::Or, Self::and)
    }

    fn and(&mut self) -> Result<Expression> {
        self.joined("AND", Operator::And, Self::not)
    }

    fn joined(&mut self, keyword: &str, operator: Operator, rule: Rule<'a>) -> Result<Expression> {
        let start = self.next.clone();
        let first = rule(self)?;
        if !self.next.is(keyword) {
            return Ok(first);
        }
        let mut operands = vec![as_condition(first, &start)?];
        while self.take(keyword)? {
            operands.push(self.condition(rule)?);
        }
        Ok(operator.of(operands))
    }

    fn not(&mut self) -> Result<Expression> {
        match self.take("NOT")? {
            true => Ok(not(self.nested(|this| this.condition(Self::not))?)),
            false => self.predicate(),
        }
    }

    fn predicate(&mut self) -> Result<Expression> {
        if self.syntax == Syntax::ServiceBus && self.take("EXISTS")? {
            self.expect("(")?;
            let field = Node::Field(self.field()?).of([]);
            self.expect(")")?;
            return Ok(not(Operator::IsNull.of([field])));
        }
        let left = self.sum()?;
        let symbols = ["=", "<>", "!=", "<", "<=", ">", ">="];
        if let Some(symbol) = symbols.into_iter().find(|symbol| self.next.is(symbol)) {
            self.advance()?;
            return Ok(comparison(left, symbol, self.sum()?));
        }
        let asks_for_null = self.take("IS")?;
        let is_negated = self.take("NOT")?;
        let test = if asks_for_null {
            self.expect("NULL")?;
            Operator::IsNull.of([left])
        } else if self.take("IN")? {
            self.list(left)?
        } else if self.take("LIKE")? {
            let pattern = Value::Text(self.pattern()?).into();
            on_any_value(left, |value| Operator::Like.of([value, pattern]))
        } else if self.take("BETWEEN")? {
            self.between(left)?
        } else if is_negated {
            return self.next.refuse("IN, LIKE or BETWEEN must follow NOT");
        } else {
            return Ok(left);
        };
        Ok(if is_negated { not(test) } else { test })
    }

    fn list(&mut self, left: Expression) -> Result<Expression> {
        self.expect("(")?;
        let mut members: Vec<Expression> = Vec::new();
        while members.is_empty() || self.take(",")? {
            let start = self.next.clone();
            let member = self.signed()?;
            if !matches!(member.node, Node::Literal(_)) {
                return start.refuse("a text in single quotes or a number must follow");
            }
            if (members.first()).is_some_and(|first| is_text(first) != is_text(&member)) {
                return start.refuse("a list must have only texts, or none");
            }
            members.push(member);
        }
        self.expect(")")?;
        Ok(on_any_value(left, |value| {
            let value = compared_with(value, &members[0]);
            Operator::In.of([value].into_iter().chain(members))
        }))
    }

    fn between(&mut self, left: Expression) -> Result<Expression> {
        // It is copied, and copies of copies would grow exponentially.
        if !is_arithmetic(&left) {
            return self.next.refuse("a name or a number must precede BETWEEN");
        }
        let low = self.sum()?;
        self.expect("AND")?;
        let high = self.sum()?;
        Ok(on_any_value(left, |value| {
            let from_low = compare(value.clone(), ">=", low);
            Operator::And.of([from_low, compare(value, "<=", high)])
        }))
    }

    /// The pattern of `LIKE`, with the escapes of [`Operator::Like`].
    fn pattern(&mut self) -> Result<String> {
        let written = self.text()?;
        let mut escape = None;
        if self.take("ESCAPE")? {
            let start = self.next.clone();
            escape = self.text()?.parse::<char>().ok();
            if escape.is_none() {
                return start.refuse("ESCAPE needs exactly one character");
            }
        }
        let (mut pattern, mut letters) = (String::new(), written.chars());
        while let Some(letter) = letters.next() {
            match letter {
                _ if Some(letter) == escape => {
                    push_literal(&mut pattern, letters.next().unwrap_or(letter));
                }
                '%' | '_' => pattern.push(letter),
                _ => push_literal(&mut pattern, letter),
            }
        }
        Ok(pattern)
    }

    fn sum(&mut self) -> Result<Expression> {
        let operators = [("+", Operator::Add), ("-", Operator::Subtract)];
        self.chain(&operators, Self::product)
    }

    fn product(&mut self) -> Result<Expression> {
        let operators = [
            ("*", Operator::Multiply),
            ("/", Operator::Divide),
            ("%", Operator::Remainder),
        ];
        self.chain(&operators, Self::signed)
    }

    fn chain(&mut self, operators: &[(&str, Operator)], rule: Rule<'a>) -> Result<Expression> {
        let mut left = rule(self)?;
        while let Some((_, operator)) = operators.iter().find(|(it, _)| self.next.is(it)) {
            let before = &self.text[..self.end - 1];
            let last_word = before
                .rsplit(|it: char| !it.is_alphanumeric() && it != '_')
                .next();
            let follows_name =
                last_word.is_some_and(|word| word.starts_with(|it: char| !it.is_ascii_digit()));
            let symbol = self.advance()?;
            // `content-type = 'a'` would be valid, and would match nothing.
            let is_joined =
                follows_name && self.text[..self.end - self.next.source.len()].ends_with('-');
            if is_joined && self.next.kind == Kind::Word && self.syntax == Syntax::Ours {
                return symbol
                    .refuse("put a name with a hyphen in double quotes, or spaces around a minus");
            }
            let right = rule(self)?;
            if is_text(&left) || is_text(&right) {
                return symbol.refuse("only numbers can be computed with");
            }
            left = shallow(operator.of([converted(left), converted(right)]))?;
        }
        Ok(left)
    }

    fn signed(&mut self) -> Result<Expression> {
        if self.take("+")? {
            return self.nested(Self::signed);
        }
        if !self.take("-")? {
            return self.primary();
        }
        if self.next.kind == Kind::Number {
            return self.number("-");
        }
        let operand = converted(self.nested(Self::signed)?);
        Ok(Operator::Subtract.of([Value::Integer(0).into(), operand]))
    }

    fn primary(&mut self) -> Result<Expression> {
        if self.take("(")? {
            let inner = self.nested(Self::or)?;
            self.expect(")")?;
            return Ok(inner);
        }
        for (word, flag) in [("TRUE", true), ("FALSE", false)] {
            if self.take(word)? {
                return Ok(Value::Boolean(flag).into());
            }
        }
        let is_keyword = KEYWORDS.iter().any(|keyword| self.next.is(keyword));
        match self.next.kind {
            Kind::Text(_) => Ok(Value::Text(self.text()?).into()),
            Kind::Number => self.number(""),
            Kind::Word | Kind::Name(_) if !is_keyword => Ok(Node::Field(self.field()?).of([])),
            _ if self.has_brackets() => Ok(Node::Field(self.field()?).of([])),
            _ if self.next.is("NULL") => self.next.refuse("write IS NULL or IS NOT NULL"),
            _ if self.next.is("=") => self.next.refuse("a name or a value must come first"),
            _ => self.next.refuse("a name or a value must follow"),
        }
    }

    fn number(&mut self, sign: &str) -> Result<Expression> {
        let token = self.advance()?;
        let digits = token.source.trim_end_matches(['l', 'L']);
        let in_base = |digits, base| i64::from_str_radix(&format!("{sign}{digits}"), base).ok();
        let other = match digits.split_at_checked(2) {
            _ if self.syntax != Syntax::Selector => None,
            Some(("0x" | "0X", digits)) => in_base(digits, 16),
            _ => digits.strip_prefix('0').and_then(|it| in_base(it, 8)),
        };
        match (other.map(Value::Integer)).or_else(|| Value::number(&format!("{sign}{digits}"))) {
            Some(number) => Ok(number.into()),
            None => token.refuse("this is no decimal number; a text needs single quotes"),
        }
    }

    fn field(&mut self) -> Result<Field> {
        let start = self.next.clone();
        let (first, mut path) = (self.name()?, String::new());
        if self.next.is("(") || matches!(self.next.kind, Kind::Text(_)) && start.is("XPATH") {
            return start.refuse("functions and XPath are not supported: compare properties");
        }
        while self.syntax != Syntax::Selector && self.take(".")? {
            path = path + "." + &self.name()?;
        }
        check_name(&first).and(check_name(&path))?;
        if self.syntax == Syntax::ServiceBus {
            return service_bus::field(&first, path.strip_prefix('.'))
                .or_else(|why| start.refuse(why));
        }
        Ok(match (start.source, path.strip_prefix('.')) {
            ("body", None) if self.syntax == Syntax::Ours => {
                return start.refuse("name a field of the body, such as body.total");
            }
            (_, None) => Field::Header(first),
            ("body", _) => Field::Body(path),
            ("properties", Some(name)) if PROPERTIES.contains(&name) => {
                Field::Property(name.into())
            }
            ("properties", _) => {
                return start.refuse(format_args!("the properties are {}", PROPERTIES.join(", ")));
            }
            _ => {
                let why = "a path begins with `body` or `properties`; put a header's name with a dot in double quotes";
                return start.refuse(why);
            }
        })
    }

    fn has_brackets(&self) -> bool {
        self.syntax == Syntax::ServiceBus && self.next.is("[")
    }

    fn name(&mut self) -> Result<String> {
        if self.has_brackets() {
            let Some((name, length)) = quoted(&self.text[self.end - 1..], ']') else {
                return self.next.refuse("the closing bracket is missing");
            };
            self.end += length - 1;
            return self.advance().map(|_| name);
        }
        let token = self.advance()?;
        match token.kind {
            Kind::Word => Ok(token.source.to_owned()),
            Kind::Name(name) => Ok(name),
            _ => token.refuse("a name must follow"),
        }
    }

    fn text(&mut self) -> Result<String> {
        let token = self.advance()?;
        match token.kind {
            Kind::Text(text) => Ok(text),
            _ => token.refuse("a text in single quotes must follow"),
        }
    }

    fn condition(&mut self, rule: Rule<'a>) -> Result<Expression> {
        let start = self.next.clone();
        as_condition(rule(self)?, &start)
    }

    /// Bounds the recursion.
    fn nested(&mut self, rule: Rule<'a>) -> Result<Expression> {
        if self.depth == FILTER_DEPTH_MAX {
            return too_deep();
        }
        self.depth += 1;
        let inner = rule(self);
        self.depth -= 1;
        inner
    }

    fn advance(&mut self) -> Result<Token<'a>> {
        let next;
        (next, self.end) = token_at(self.text, self.end)?;
        Ok(std::mem::replace(&mut self.next, next))
    }

    fn take(&mut self, expected: &str) -> Result<bool> {
        match self.next.is(expected) {
            true => self.advance().map(|_| true),
            false => Ok(false),
        }
    }

    fn expect(&mut self, expected: &str) -> Result<()> {
        match self.take(expected)? {
            true => Ok(()),
            false => self.next.refuse(format_args!("`{expected}` must follow")),
        }
    }
}

fn as_condition(expression: Expression, start: &Token<'_>) -> Result<Expression> {
    match &expression.node {
        Node::Field(_) => Ok(on_any_value(expression, converted)),
        Node::Literal(Value::Boolean(_)) => Ok(expression),
        _ if is_arithmetic(&expression) => {
            start.refuse("a condition must begin, such as `total > 100`")
        }
        _ => Ok(expression),
    }
}

/// Whether it has no condition in it.
pub(crate) fn is_arithmetic(expression: &Expression) -> bool {
    use Operator::{Add, Convert, Divide, Multiply, Remainder, Subtract};
    match expression.node {
        Node::Literal(_) | Node::Field(_) => true,
        Node::Operator(Add | Subtract | Multiply | Divide | Remainder | Convert) => {
            expression.operands.iter().all(is_arithmetic)
        }
        Node::Operator(_) | Node::AnyValue(_) => false,
    }
}

/// An array passes `<>` if none of its elements is equal, as with `NOT IN`.
fn comparison(left: Expression, symbol: &str, right: Expression) -> Expression {
    match symbol {
        "<>" | "!=" => not(comparison(left, "=", right)),
        _ => on_any_value(left, |value| compare(value, symbol, right)),
    }
}

fn compare(left: Expression, symbol: &str, right: Expression) -> Expression {
    let left = compared_with(left, &right);
    let right = compared_with(right, &left);
    match symbol {
        "<" => Operator::Less.of([left, right]),
        "<=" => Operator::LessOrEqual.of([left, right]),
        ">" => Operator::Less.of([right, left]),
        ">=" => Operator::LessOrEqual.of([right, left]),
        _ => Operator::Equal.of([left, right]),
    }
}

/// Tests a field by each of its values, and anything else as it is.
fn on_any_value(subject: Expression, test: impl FnOnce(Expression) -> Expression) -> Expression {
    match subject.node {
        Node::Field(field) => Node::AnyValue(field).of([test(Operator::Element.of([]))]),
        _ => test(subject),
    }
}

fn compared_with(operand: Expression, other: &Expression) -> Expression {
    if is_text(other) {
        operand
    } else {
        converted(operand)
    }
}

fn converted(operand: Expression) -> Expression {
    match operand.node {
        Node::Field(_) | Node::Operator(Operator::Element) => Operator::Convert.of([operand]),
        _ => operand,
    }
}

fn is_text(operand: &Expression) -> bool {
    matches!(operand.node, Node::Literal(Value::Text(_)))
}

fn not(condition: Expression) -> Expression {
    Operator::Not.of([condition])
}
