//! Generates the Rust code of etcd's wire contract, without protoc: protox parses, tonic-prost-build
//! writes. Run it after a change under `store/proto/proto`:
//!
//! ```text
//! cargo run --manifest-path store/proto/generate/Cargo.toml --example generate
//! ```
//!
//! Beside the code it writes `reflect.rs`: the same contract as tables of constants, for code that
//! handles messages without knowing their types.

#[path = "../../src/fingerprint.rs"]
mod fingerprint;

use std::fmt::Write;
use std::path::Path;

use protox::prost_reflect::{
    DescriptorPool, EnumDescriptor, FieldDescriptor, Kind, MessageDescriptor, ServiceDescriptor,
};

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

fn main() -> Outcome<()> {
    let store_proto = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let (source, out) = (store_proto.join("proto"), store_proto.join("src/generated"));
    let files = fingerprint::protos(&source)?;
    let descriptors = protox::compile(&files, [&source])?;
    let pool = DescriptorPool::from_file_descriptor_set(descriptors.clone())?;
    std::fs::create_dir_all(&out)?;
    std::fs::write(out.join("reflect.rs"), tables(&pool)?)?;
    std::fs::write(out.join("fingerprint"), fingerprint::fingerprint(&files)?)?;
    tonic_prost_build::configure()
        .out_dir(out)
        .bytes(".")
        .codec_path("crate::Codec")
        .compile_fds(descriptors)?;
    Ok(())
}

/// Name of the constant for a message or enum.
fn constant(full_name: &str) -> String {
    full_name.replace('.', "_").to_uppercase()
}

fn tables(pool: &DescriptorPool) -> Outcome<String> {
    let mut out = String::new();
    for one in pool.all_enums() {
        enumeration(&mut out, &one)?;
    }
    for one in pool.all_messages() {
        message(&mut out, &one)?;
    }
    let mut rows: Vec<_> = pool.services().flat_map(|one| methods(&one)).collect();
    rows.sort();
    writeln!(out, "pub static METHODS: &[Method] = &[")?;
    for (_, row) in rows {
        writeln!(out, "{row}")?;
    }
    writeln!(out, "];")?;
    Ok(out)
}

fn enumeration(out: &mut String, one: &EnumDescriptor) -> Outcome<()> {
    write!(out, "static {}: Enum = Enum {{ values: &[", constant(one.full_name()))?;
    for value in one.values() {
        write!(out, "({:?}, {}),", value.name(), value.number())?;
    }
    writeln!(out, "] }};")?;
    Ok(())
}

fn message(out: &mut String, one: &MessageDescriptor) -> Outcome<()> {
    let (table, name) = (constant(one.full_name()), one.full_name());
    writeln!(out, "pub static {table}: Message = Message {{ name: {name:?}, fields: &[")?;
    // Fields in declaration order, which is the order of JSON.
    let mut fields: Vec<_> = one.fields().collect();
    fields.sort_by_key(|field| field.path().last().copied());
    for field in fields {
        field_of(out, &field)?;
    }
    writeln!(out, "] }};")?;
    Ok(())
}

fn field_of(out: &mut String, field: &FieldDescriptor) -> Outcome<()> {
    let kind = match field.kind() {
        Kind::Bool => "Kind::Bool".to_owned(),
        Kind::Int32 => "Kind::Int32".to_owned(),
        Kind::Int64 => "Kind::Int64".to_owned(),
        Kind::Uint32 => "Kind::Uint32".to_owned(),
        Kind::Uint64 => "Kind::Uint64".to_owned(),
        Kind::String => "Kind::String".to_owned(),
        Kind::Bytes => "Kind::Bytes".to_owned(),
        Kind::Enum(one) => format!("Kind::Enum(&{})", constant(one.full_name())),
        Kind::Message(one) => format!("Kind::Message(&{})", constant(one.full_name())),
        other => return Err(format!("{} has the kind {other:?}", field.full_name()).into()),
    };
    let oneof = field.containing_oneof().filter(|oneof| !oneof.is_synthetic());
    let oneof = oneof.map(|oneof| oneof.full_name().to_owned());
    writeln!(
        out,
        "Field {{ number: {}, name: {:?}, json_name: {:?}, kind: {kind}, repeated: {}, \
         oneof: {oneof:?} }},",
        field.number(),
        field.name(),
        field.json_name(),
        field.is_list(),
    )?;
    Ok(())
}

/// The table rows of a service's methods, each with its path.
fn methods(one: &ServiceDescriptor) -> Vec<(String, String)> {
    let row = |method: protox::prost_reflect::MethodDescriptor| {
        let (service, name) = (one.full_name(), method.name());
        let path = format!("/{service}/{name}");
        let row = format!(
            "Method {{ path: {path:?}, service: {service:?}, name: {name:?}, input: &{}, \
             output: &{}, client_streams: {}, server_streams: {} }},",
            constant(method.input().full_name()),
            constant(method.output().full_name()),
            method.is_client_streaming(),
            method.is_server_streaming(),
        );
        (path, row)
    };
    one.methods().map(row).collect()
}
