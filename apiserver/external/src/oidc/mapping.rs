//! From the claims of a token with a good signature to a user.

use jiff::Timestamp;
use objects::Identity;
use objects::identity::CREDENTIAL_ID;
use objects::validation::names;
use serde_json::{Value, json};

use super::configuration::{self, Extra, Jwt};
use crate::config_file::expression::Expression;
use crate::config_file::file::{each, require};

/// Seconds that a provider's clock may be ahead.
const LEEWAY_SECONDS: f64 = 60.0;

pub struct Mapping {
    audiences: Vec<String>,
    claim_rules: Vec<Rule>,
    username: Source,
    groups: Source,
    uid: Source,
    extra: Vec<(String, Source)>,
    user_rules: Vec<Rule>,
}

enum Source {
    Nothing,
    Claim { name: String, prefix: String },
    Expression(Box<Expression>),
}

enum Rule {
    Claim { name: String, value: String },
    Expression { condition: Box<Expression>, refusal: String },
}

impl Mapping {
    pub fn new(jwt: Jwt) -> Result<Self, String> {
        check_email_is_verified(&jwt)?;
        let (issuer, mappings) = (jwt.issuer, jwt.claim_mappings);
        let audiences = issuer.audiences;
        require(
            !audiences.is_empty() && !audiences.contains(&String::new()),
            "issuer.audiences: a name is needed",
        )?;
        require(
            matches!((&*issuer.audience_match_policy, audiences.len()), ("MatchAny", _) | ("", 1)),
            "issuer.audienceMatchPolicy: MatchAny is expected",
        )?;
        let username = Source::new("username", mappings.username)?;
        require(
            !matches!(username, Source::Nothing),
            "claimMappings.username: claim or expression is needed",
        )?;
        Ok(Self {
            audiences,
            claim_rules: each("claimValidationRules", jwt.claim_validation_rules, |rule| {
                Rule::new("claims", rule)
            })?,
            username,
            groups: Source::new("groups", mappings.groups)?,
            uid: Source::new("uid", mappings.uid)?,
            extra: each("claimMappings.extra", mappings.extra, extra)?,
            user_rules: each("userValidationRules", jwt.user_validation_rules, |rule| {
                Rule::new("user", rule)
            })?,
        })
    }

    pub fn user(&self, claims: &Value, now: Timestamp) -> Result<Identity, String> {
        self.check(claims, now.as_second() as f64)?;
        let Ok([user]) = <[String; 1]>::try_from(self.username.read(claims)?) else {
            return Err("the token has no user name".to_owned());
        };
        let (uid, groups) =
            (self.uid.read(claims)?.pop().unwrap_or_default(), self.groups.read(claims)?);
        let mut identity = Identity { user, uid, groups, ..Identity::default() };
        for (key, source) in &self.extra {
            identity.extra.insert(key.clone(), source.read(claims)?);
        }
        identity.extra.retain(|_, values| !values.is_empty());
        if let Some(id) = claims["jti"].as_str() {
            identity = identity.with(CREDENTIAL_ID, format!("JTI={id}"));
        }
        let Identity { user, uid, groups, extra } = &identity;
        let user = json!({"username": user, "uid": uid, "groups": groups, "extra": extra});
        self.user_rules.iter().try_for_each(|rule| rule.check(&user))?;
        Ok(identity)
    }

    fn check(&self, claims: &Value, now: f64) -> Result<(), String> {
        require(claims["exp"].as_f64().is_some_and(|end| now <= end), "the token has expired")?;
        let has_begun = claims["nbf"].as_f64().is_none_or(|start| start <= now + LEEWAY_SECONDS);
        require(has_begun, "the token is not valid yet")?;
        let is_ours = strings(&claims["aud"], "")?.iter().any(|name| self.audiences.contains(name));
        require(is_ours, "the token is for another audience")?;
        if matches!(&self.username, Source::Claim { name, .. } if name == "email") {
            require(
                claims.get("email_verified").is_none_or(|is| is == true),
                "email not verified",
            )?;
        }
        self.claim_rules.iter().try_for_each(|rule| rule.check(claims))
    }
}

/// As upstream: anybody can enter another's address at a provider.
fn check_email_is_verified(jwt: &Jwt) -> Result<(), String> {
    let username = &jwt.claim_mappings.username.expression;
    let rules = jwt.claim_validation_rules.iter().map(|rule| &rule.expression);
    let extra = jwt.claim_mappings.extra.iter().map(|extra| &extra.value_expression);
    let is_checked =
        rules.chain(extra).chain([username]).any(|text| text.contains("email_verified"));
    require(
        is_checked || !username.contains("claims.email"),
        "claimMappings.username.expression: claims.email needs a rule on claims.email_verified",
    )
}

fn extra(Extra { key, value_expression }: Extra) -> Result<(String, Source), String> {
    let domain = format!(".{}", key.split('/').next().unwrap_or_default());
    let is_reserved = domain.ends_with(".k8s.io") || domain.ends_with(".kubernetes.io");
    require(
        names::domain_prefixed_path(&key).is_empty() && key == key.to_lowercase() && !is_reserved,
        "key: a lower-case name in a domain of yours, such as example.com/team, is expected",
    )?;
    Ok((key, Source::Expression(Expression::compile("claims", &value_expression)?.into())))
}

/// A string or a list of them, without empty ones.
fn strings(value: &Value, prefix: &str) -> Result<Vec<String>, String> {
    let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let prefixed = |item: &Value| match item.as_str() {
        Some(text) => Ok(format!("{prefix}{text}")),
        None => Err("a claim is neither a string nor a list of strings".to_owned()),
    };
    items.iter().filter(|item| !item.is_null() && *item != "").map(prefixed).collect()
}

impl Source {
    fn new(field: &str, source: configuration::Source) -> Result<Self, String> {
        let prefix = source.prefix.or_else(|| (field == "uid").then(String::new));
        let source = match (source.claim.is_empty(), prefix, &*source.expression) {
            (true, _, "") => Ok(Self::Nothing),
            (false, Some(prefix), "") => Ok(Self::Claim { name: source.claim, prefix }),
            (false, None, "") => Err("prefix: needed with a claim; it may be \"\"".to_owned()),
            (true, prefix, text) if prefix.as_ref().is_none_or(String::is_empty) => {
                Expression::compile("claims", text)
                    .map(|compiled| Self::Expression(compiled.into()))
            }
            _ => Err("expression: excludes claim and prefix".to_owned()),
        };
        source.map_err(|error| format!("claimMappings.{field}.{error}"))
    }

    fn read(&self, claims: &Value) -> Result<Vec<String>, String> {
        match self {
            Self::Nothing => Ok(Vec::new()),
            Self::Claim { name, .. } if claims["_claim_names"].get(name).is_some() => {
                Err(format!("{name} is a distributed claim, which is not supported"))
            }
            Self::Claim { name, prefix } => strings(&claims[name], prefix),
            Self::Expression(expression) => strings(&expression.evaluate(claims)?, ""),
        }
    }
}

impl Rule {
    fn new(variable: &'static str, rule: configuration::Rule) -> Result<Self, String> {
        let configuration::Rule { claim, required_value, expression, message } = rule;
        if expression.is_empty() && !claim.is_empty() && variable == "claims" {
            return Ok(Self::Claim { name: claim, value: required_value });
        }
        require(
            claim.is_empty() && required_value.is_empty(),
            "expression: excludes claim and requiredValue",
        )?;
        let refusal = format!("validation expression '{expression}' failed: {message}");
        Ok(Self::Expression {
            condition: Expression::compile(variable, &expression)?.into(),
            refusal,
        })
    }

    fn check(&self, input: &Value) -> Result<(), String> {
        match self {
            Self::Claim { name, value } => {
                require(input[name] == *value, &format!("required claim {name} does not match"))
            }
            Self::Expression { condition, refusal } => require(condition.holds(input)?, refusal),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config_file::file::typed;

    fn mapping(mappings: Value) -> Result<Mapping, String> {
        Mapping::new(typed(json!({
            "issuer": {"audiences": ["k8s"]},
            "claimMappings": mappings,
            "claimValidationRules": [{"claim": "hd", "requiredValue": "x"}],
            "userValidationRules": [{"expression": "user.groups.all(g, !g.startsWith('system:'))",
                "message": "reserved"}],
        }))?)
    }

    #[test]
    fn claims_are_checked_and_mapped() {
        let mapping = mapping(json!({"username": {"claim": "email", "prefix": "o:"},
            "groups": {"expression": "claims.roles.split(',')"},
            "extra": [{"key": "example.com/hd", "valueExpression": "claims.hd"}]}))
        .unwrap();
        let now = Timestamp::from_second(1000).unwrap();
        let good =
            json!({"aud": ["a", "k8s"], "exp": 1001, "email": "j@x", "hd": "x", "roles": "a,b"});
        let user = Identity::new("o:j@x", &["a", "b"]).with("example.com/hd", "x");
        assert_eq!(mapping.user(&good, now), Ok(user));
        for (claim, value, part) in [
            ("exp", json!(999), "expired"),
            ("exp", Value::Null, "expired"),
            ("nbf", json!(2000), "not valid yet"),
            ("aud", json!("a"), "audience"),
            ("email", json!(""), "no user name"),
            ("email_verified", json!("false"), "not verified"),
            ("hd", json!("y"), "required claim hd"),
            ("roles", json!("system:masters"), "reserved"),
        ] {
            let mut claims = good.clone();
            claims[claim] = value;
            let refusal = mapping.user(&claims, now).unwrap_err();
            assert!(refusal.contains(part), "{claim}: {refusal}");
        }
    }

    #[test]
    fn errors_name_the_field() {
        for (username, part) in [
            (json!({}), "claimMappings.username: "),
            (json!({"clam": "sub"}), "claimMappings.username.clam"),
            (json!({"claim": "sub"}), "username.prefix"),
            (json!({"expression": "claims.sub", "prefix": "a"}), "excludes"),
            (json!({"expression": "nothing.sub"}), "username.expression"),
            (json!({"expression": "claims.email"}), "email_verified"),
        ] {
            let error = mapping(json!({"username": username})).err().expect(part);
            assert!(error.contains(part), "{error}");
        }
    }
}
