//! The Accept header: media type and form of a response.

use resources::Status;

/// Form of the objects in a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The objects themselves.
    Objects,
    /// `as=Table`, with the requested version of meta.k8s.io.
    Table { version: &'static str },
    /// `as=PartialObjectMetadata` or `as=PartialObjectMetadataList`.
    Metadata { version: &'static str },
}

/// Media types of responses, the preferred one first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MediaType {
    Json,
    Yaml,
    /// Kubernetes' protobuf, in its envelope.
    Protobuf,
}

impl MediaType {
    pub const ALL: [Self; 3] = [Self::Json, Self::Yaml, Self::Protobuf];

    pub fn name(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::Yaml => "application/yaml",
            Self::Protobuf => "application/vnd.kubernetes.protobuf",
        }
    }
}

/// Media types of watches, as named in a refusal.
const STREAMS: [&str; 2] =
    ["application/json;stream=watch", "application/vnd.kubernetes.protobuf;stream=watch"];

/// One element of an Accept header.
#[derive(Clone, Debug, PartialEq)]
pub struct MediaRange<'a> {
    name: &'a str,
    parameters: Vec<(&'a str, &'a str)>,
    quality: f32,
}

impl<'a> MediaRange<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let mut parts = text.split(';').map(str::trim);
        let name = parts.next().filter(|name| name.contains('/'))?;
        let mut quality = 1.0;
        let mut parameters = Vec::new();
        for part in parts {
            let Some((key, value)) = part.split_once('=') else { continue };
            match key.trim() {
                "q" => quality = value.trim().parse().unwrap_or(0.0),
                key => parameters.push((key, value.trim())),
            }
        }
        Some(Self { name, parameters, quality })
    }

    pub fn parameter(&self, name: &str) -> Option<&'a str> {
        self.parameters.iter().find(|(key, _)| *key == name).map(|(_, value)| *value)
    }

    fn is_wildcard(&self) -> bool {
        matches!(self.name, "*/*" | "application/*")
    }

    fn includes(&self, name: &str) -> bool {
        self.is_wildcard() || self.name == name
    }
}

/// The media types that a client accepts, best first.
#[derive(Clone, Debug, PartialEq)]
pub struct Accept<'a> {
    ranges: Vec<MediaRange<'a>>,
    /// False if the requested objects exist only as JSON, as custom resources do. Their metadata has
    /// a protobuf form all the same.
    protobuf: bool,
}

impl<'a> Accept<'a> {
    /// Without the header any type is accepted. As upstream, types of equal quality keep the
    /// client's order, with wildcards last.
    pub fn parse(header: Option<&'a str>) -> Self {
        let header = header.filter(|text| !text.trim().is_empty()).unwrap_or("*/*");
        let mut ranges: Vec<_> = header.split(',').filter_map(MediaRange::parse).collect();
        ranges.sort_by(|a, b| {
            b.quality.total_cmp(&a.quality).then(a.is_wildcard().cmp(&b.is_wildcard()))
        });
        Self { ranges, protobuf: true }
    }

    /// The same for objects that have no protobuf form.
    #[must_use]
    pub fn without_protobuf(self) -> Self {
        Self { protobuf: false, ..self }
    }

    fn excludes(&self, name: &str) -> bool {
        self.ranges.iter().any(|range| range.quality <= 0.0 && range.name == name)
    }

    /// The preferred one of other media types than those of objects.
    pub fn among<'n>(&self, names: &[&'n str]) -> Option<&'n str> {
        self.ranges.iter().filter(|range| range.quality > 0.0).find_map(|range| {
            names.iter().find(|name| range.includes(name) && !self.excludes(name)).copied()
        })
    }

    /// The first supported choice for which `choose` returns something. A quality of zero excludes
    /// a type, from wildcards too.
    pub fn select<T>(&self, choose: impl Fn(&MediaRange<'a>, MediaType) -> Option<T>) -> Option<T> {
        self.ranges.iter().filter(|range| range.quality > 0.0).find_map(|range| {
            MediaType::ALL
                .into_iter()
                .filter(|media_type| range.includes(media_type.name()))
                .filter(|media_type| !self.excludes(media_type.name()))
                .find_map(|media_type| choose(range, media_type))
        })
    }

    /// Form and media type of a response. A range with an `as` that cannot be served is skipped, as
    /// upstream does; 406 if none is left. `convertible` is true if the response has Table and
    /// metadata forms.
    pub fn output(&self, convertible: bool) -> Result<(Form, MediaType), Status> {
        self.select(|range, media_type| self.form_as(range, media_type, convertible))
            .ok_or_else(|| Status::not_acceptable(&MediaType::ALL.map(MediaType::name)))
    }

    fn form_as(
        &self,
        range: &MediaRange<'_>,
        media_type: MediaType,
        convertible: bool,
    ) -> Option<(Form, MediaType)> {
        let form = form_of(range, convertible)?;
        let served = match (media_type, form) {
            (MediaType::Json | MediaType::Yaml, _) => true,
            (MediaType::Protobuf, Form::Objects) => self.protobuf,
            (MediaType::Protobuf, Form::Metadata { .. }) => true,
            (MediaType::Protobuf, Form::Table { .. }) => false,
        };
        served.then_some((form, media_type))
    }

    pub fn form(&self, convertible: bool) -> Result<Form, Status> {
        self.output(convertible).map(|(form, _)| form)
    }

    /// Form and media type of a watch's events, which are not served as YAML.
    pub fn watch_output(&self) -> Result<(Form, MediaType), Status> {
        self.select(|range, media_type| match media_type {
            MediaType::Json | MediaType::Protobuf => self.form_as(range, media_type, true),
            MediaType::Yaml => None,
        })
        .ok_or_else(|| Status::not_acceptable(&STREAMS))
    }

    /// Media type of an error, which is sent as JSON if the client accepts nothing that is served.
    pub fn error_type(&self) -> MediaType {
        self.output(false).map_or(MediaType::Json, |(_, media_type)| media_type)
    }
}

fn form_of(range: &MediaRange<'_>, convertible: bool) -> Option<Form> {
    let Some(form) = range.parameter("as") else { return Some(Form::Objects) };
    if !convertible || range.parameter("g") != Some("meta.k8s.io") {
        return None;
    }
    let version = match range.parameter("v")? {
        "v1" => "v1",
        "v1beta1" => "v1beta1",
        _ => return None,
    };
    match form {
        "Table" => Some(Form::Table { version }),
        "PartialObjectMetadata" | "PartialObjectMetadataList" => Some(Form::Metadata { version }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(header: &str) -> Option<Form> {
        Accept::parse(Some(header)).form(true).ok()
    }

    #[test]
    fn the_form_follows_the_first_servable_range() {
        let table = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json";
        let rows = [
            (table, Some(Form::Table { version: "v1" })),
            ("application/json;as=Table;v=v9;g=meta.k8s.io, application/json", Some(Form::Objects)),
            (
                "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json",
                Some(Form::Metadata { version: "v1" }),
            ),
            ("application/vnd.kubernetes.protobuf,application/json", Some(Form::Objects)),
            ("*/*", Some(Form::Objects)),
            (
                "application/json;q=0.1, application/json;as=Table;v=v1;g=meta.k8s.io;q=0.9",
                Some(Form::Table { version: "v1" }),
            ),
            ("application/vnd.kubernetes.protobuf;as=Table;v=v1;g=meta.k8s.io", None),
            ("application/cbor", None),
            ("application/json;as=Table;v=v1;g=meta.k8s.io", Some(Form::Table { version: "v1" })),
            ("application/json;q=0", None),
            (
                "application/json;q=0, */*;as=Table;v=v1;g=meta.k8s.io",
                Some(Form::Table { version: "v1" }),
            ),
        ];
        for (header, expected) in rows {
            assert_eq!(form(header), expected, "{header}");
        }
        assert_eq!(Accept::parse(None).form(true), Ok(Form::Objects));
    }

    #[test]
    fn the_media_type_follows_quality_then_order() {
        let rows = [
            ("application/yaml", Some(MediaType::Yaml)),
            ("application/yaml, application/json", Some(MediaType::Yaml)),
            ("application/json, application/yaml", Some(MediaType::Json)),
            ("application/json;q=0.5, application/yaml;q=0.8", Some(MediaType::Yaml)),
            ("*/*, application/yaml", Some(MediaType::Yaml)),
            ("*/*;q=0.9, application/yaml;q=0.1", Some(MediaType::Json)),
            ("application/*", Some(MediaType::Json)),
            ("application/json;q=0, */*", Some(MediaType::Yaml)),
            ("application/yaml;as=Table;v=v1;g=meta.k8s.io", Some(MediaType::Yaml)),
            ("text/html, application/yaml;q=0", None),
        ];
        for (header, expected) in rows {
            let found = Accept::parse(Some(header)).output(true).ok();
            assert_eq!(found.map(|(_, media_type)| media_type), expected, "{header}");
        }
    }

    #[test]
    fn typed_clients_get_protobuf() {
        const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
        const METADATA: &str = "as=PartialObjectMetadata;g=meta.k8s.io;v=v1";
        let metadata =
            format!("{PROTOBUF};{METADATA},application/json;{METADATA},application/json");
        let table = "application/json;as=Table;v=v1;g=meta.k8s.io";
        let (v1, objects) = (Form::Metadata { version: "v1" }, Form::Objects);
        // The header, what built-in kinds are sent in, and custom resources.
        let rows = [
            (format!("{PROTOBUF},application/json"), (objects, true), Some((objects, false))),
            (
                format!("{PROTOBUF};q=0.5,application/json;q=0.9"),
                (objects, false),
                Some((objects, false)),
            ),
            (
                format!("application/json;q=0.2, {PROTOBUF}"),
                (objects, true),
                Some((objects, false)),
            ),
            (format!("{PROTOBUF};stream=watch"), (objects, true), None),
            (metadata, (v1, true), Some((v1, true))),
            (
                format!("{table},{PROTOBUF}"),
                (Form::Table { version: "v1" }, false),
                Some((Form::Table { version: "v1" }, false)),
            ),
        ];
        for (header, builtin, custom) in rows {
            let shown = |(form, media_type)| (form, media_type == MediaType::Protobuf);
            let accept = || Accept::parse(Some(&header));
            assert_eq!(accept().output(true).map(shown), Ok(builtin), "{header}");
            assert_eq!(accept().watch_output().map(shown), Ok(builtin), "{header}");
            let found = accept().without_protobuf().output(true).ok().map(shown);
            assert_eq!(found, custom, "{header}");
        }
        assert_eq!(Accept::parse(Some(PROTOBUF)).error_type(), MediaType::Protobuf);
        assert_eq!(Accept::parse(Some("text/html")).error_type(), MediaType::Json);
    }

    #[test]
    fn documents_have_media_types_of_their_own() {
        let among = |header| Accept::parse(header).among(&["application/json", "application/x@v1"]);
        assert_eq!(among(None), Some("application/json"));
        assert_eq!(
            among(Some("application/json;q=0.1,application/x@v1")),
            Some("application/x@v1")
        );
        assert_eq!(among(Some("application/json;q=0,*/*")), Some("application/x@v1"));
        assert_eq!(among(Some("application/yaml")), None);
    }

    #[test]
    fn watches_are_not_yaml() {
        let output = |header| Accept::parse(Some(header)).watch_output();
        let json = Ok((Form::Objects, MediaType::Json));
        assert_eq!(output("application/yaml, application/json"), json);
        assert_eq!(output("application/yaml").unwrap_err().code, 406);
    }

    #[test]
    fn what_has_no_table_refuses_only_a_table() {
        let only_table = Accept::parse(Some("application/json;as=Table;v=v1;g=meta.k8s.io"));
        assert_eq!(only_table.form(false).unwrap_err().code, 406);
    }
}
