//! A served resource: its row, its schema, its cache.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use objects::object::{decode, drop_nulls, encode_with};
use objects::schema::Schema;
use resources::Status;
use resources::apply::Shape;
use resources::resource::Resource;
use resources::status::Target;
use serde_json::{Map, Value};

use super::conversion::Converter;
use super::metadata::metadata_mut;
use super::ownership::take_sent;
use super::rules::Rules;
use crate::cache::forms::VersionId;
use crate::cache::{DamagedObject, ResourceCache};
use crate::kinds::{Hooks, hooks};

pub struct Kind {
    pub row: Arc<Resource>,
    /// `None` only for kinds without a schema in the table; they are stored as sent. Custom resources
    /// have a schema of their own, in the row.
    pub schema: Option<&'static Schema>,
    has_protobuf: bool,
    pub version_id: VersionId,
    pub cache: Arc<ResourceCache>,
    pub hooks: &'static dyn Hooks,
    /// The kind in its stored version, if that is another one.
    stored: Option<Arc<Kind>>,
    unset: OnceLock<Value>,
    /// Set if a webhook converts the objects. The methods here then convert nothing: see `convert`.
    pub converter: Option<Arc<Converter>>,
    rules: OnceLock<Option<Box<Rules>>>,
}

impl Kind {
    pub fn new(row: Arc<Resource>, cache: Arc<ResourceCache>) -> Self {
        let schema = objects::schema::lookup(&row.group, &row.version, &row.kind);
        let has_protobuf = objects::protobuf::has_form(&row.group, &row.version, &row.kind);
        let schema = schema.filter(|_| row.custom.is_none());
        let hooks = hooks(&row);
        let converter = Converter::of(&row).map(Arc::new);
        let (unset, rules) = Default::default();
        let version_id = VersionId::from_row(&row);
        Self {
            row,
            schema,
            has_protobuf,
            version_id,
            cache,
            hooks,
            stored: None,
            unset,
            converter,
            rules,
        }
    }

    /// A version of a kind that is stored in another one.
    pub fn view_of(stored: Arc<Kind>, row: Arc<Resource>) -> Self {
        let cache = stored.cache.clone();
        Self { stored: Some(stored), ..Self::new(row, cache) }
    }

    /// The kind that writes go through. Custom objects are written in the version that was asked for.
    pub fn stored(&self) -> &Kind {
        self.stored.as_deref().unwrap_or(self)
    }

    /// Shape of the objects for server-side apply.
    pub fn shape(&self) -> Shape<'_> {
        match &self.row.custom {
            Some(custom) => custom.definition.shape(custom.version),
            None => self
                .schema
                .map_or(Shape::Unknown { atomic: false }, resources::apply::builtin_shape),
        }
    }

    /// The validation rules of a custom resource, compiled at the first call.
    pub fn rules(&self) -> Option<&Rules> {
        let custom = self.row.custom.as_ref()?;
        let compile = || {
            let schema = custom.definition.schema_json(custom.version);
            Rules::compile(&schema, &cel::Environment::stored()).map(Box::new)
        };
        self.rules.get_or_init(compile).as_deref()
    }

    /// An object in which no field has been set, as Go writes it.
    pub fn unset(&self) -> &Value {
        self.unset.get_or_init(|| self.schema.map_or_else(|| Map::new().into(), Schema::unset))
    }

    /// True if stored bytes are the objects of this version.
    pub fn is_stored(&self) -> bool {
        match &self.row.custom {
            Some(custom) => custom.is_stored(),
            None => self.row.conversion.is_none(),
        }
    }

    /// Reads a stored object for a write, and its `managedFields` as JSON, empty if there are none.
    pub fn decode_owned(&self, value: &Bytes) -> Result<(Value, String), Status> {
        let form =
            self.stored().row.stored_form(value).map_err(|error| unreadable(&self.row, error))?;
        let (object, managed) = decode(&form).map_err(|error| unreadable(&self.row, error))?;
        let object = match &self.row.custom {
            Some(custom) if self.converter.is_none() => custom.read_stored(object),
            _ => object,
        };
        Ok((object, managed.to_owned()))
    }

    /// The bytes to store for an object that `decode` or a client gave, with its `managedFields`.
    pub fn encode(&self, object: &Value, managed: &str) -> Bytes {
        match &self.row.custom {
            Some(custom) if !custom.is_stored() => {
                encode_with(&custom.to_stored(object), managed).into()
            }
            _ => encode_with(object, managed).into(),
        }
    }

    /// An object of this version, with its defaults, in the stored version.
    pub fn to_stored(&self, mut object: Value) -> Value {
        let Some(conversion) = &self.row.conversion else { return object };
        // Defaults drop an empty list, which ends the tracking of the object.
        let sent = take_sent(&mut object);
        if let Some(schema) = self.schema {
            schema.default(&mut object);
        }
        let mut stored = (conversion.to_stored)(object);
        drop_nulls(&mut stored);
        if let Some(sent) = sent {
            metadata_mut(&mut stored).insert("managedFields".into(), sent);
        }
        stored
    }

    /// A stored object in this version.
    pub fn view<'v>(&self, object: &'v Value) -> Cow<'v, Value> {
        let Some(conversion) = &self.row.conversion else { return Cow::Borrowed(object) };
        let mut object = (conversion.from_stored)(object.clone());
        if let Some(schema) = self.schema {
            schema.default(&mut object);
        }
        Cow::Owned(object)
    }

    /// The bytes of a stored object in this version. Those that cannot be read stay as they are, and
    /// are reported where they are used.
    pub fn view_bytes(&self, value: &Bytes) -> Bytes {
        if self.row.custom.is_some() || self.row.conversion.is_some() {
            return self.decode_owned(value).map_or_else(
                |_| value.clone(),
                |(object, managed)| encode_with(&self.view(&object), &managed).into(),
            );
        }
        let stored = self.stored().row.stored_form(value).map(Cow::into_owned);
        stored.unwrap_or_else(|_| value.clone())
    }

    /// True if clients may ask for the objects in protobuf.
    pub fn has_protobuf(&self) -> bool {
        self.has_protobuf
    }

    /// The object's key in the store.
    pub fn key(&self, namespace: &str, name: &str) -> Bytes {
        let mut key =
            Vec::with_capacity(self.cache.prefix().len() + namespace.len() + name.len() + 1);
        key.extend_from_slice(self.cache.prefix());
        key.extend_from_slice(&self.suffix(namespace, name));
        key.into()
    }

    /// The key after the resource's prefix, as in the cache.
    pub fn suffix(&self, namespace: &str, name: &str) -> Vec<u8> {
        if self.row.namespaced {
            format!("{namespace}/{name}").into_bytes()
        } else {
            name.as_bytes().to_vec()
        }
    }

    /// An object from the cache, without its `managedFields`.
    pub fn cached(&self, namespace: &str, name: &str) -> Result<Option<Value>, DamagedObject> {
        self.cache.get(&self.suffix(namespace, name)).map_or(Ok(None), |entry| entry.object())
    }

    pub fn target<'a>(&'a self, name: &'a str) -> Target<'a> {
        Target::new(&*self.row, name)
    }

    pub fn is(&self, group: &str, plural: &str) -> bool {
        self.row.group == group && self.row.plural == plural
    }
}

/// The error about a stored value that is no object: corruption, not the client's fault.
pub fn unreadable(row: &Resource, error: impl std::fmt::Display) -> Status {
    Status::internal(format!("a stored object of {} cannot be read: {error}", row.plural))
}
