//! Generates the Rust code of `proto/ticketrail/v1` without protoc. The test beside this file compares it with the committed code.

use std::error::Error;
use std::fmt::Write;
use std::path::Path;
use std::{env, fs};

use protox::prost_reflect::prost_types::ServiceDescriptorProto;

const ROOT: &str = "../../../proto";

fn main() -> Result<(), Box<dyn Error>> {
    let folder = format!("{ROOT}/ticketrail/v1");
    println!("cargo:rerun-if-changed={folder}");
    let entries = fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
    let mut files = entries.collect::<Result<Vec<_>, _>>()?;
    files.retain(|path| path.extension().is_some_and(|end| end == "proto"));
    files.sort();

    let descriptors = protox::compile(files, [ROOT])?;
    tonic_prost_build::configure()
        // Payloads are slices of the buffer that they arrived in, never copies.
        .bytes(".")
        // Ordered maps: the same message always has the same bytes.
        .btree_map(".")
        // Keeps messages and deliveries small: few have these, and all of them are moved around.
        .boxed(".ticketrail.v1.Properties.extra")
        .boxed(".ticketrail.v1.Delivery.arrived_by")
        .boxed(".ticketrail.v1.Delivery.progress")
        // `src/message.rs` of the crate shows these without their payload.
        .skip_debug([".ticketrail.v1.Message", ".ticketrail.v1.BackupBody"])
        // `src/user.rs` shows these without their secret.
        .skip_debug([
            ".ticketrail.v1.NewSecret",
            ".ticketrail.v1.PasswordHash",
            ".ticketrail.v1.CreateUserResponse",
            ".ticketrail.v1.AddSecretResponse",
        ])
        .compile_fds(descriptors.clone())?;

    let generated = Path::new(&env::var("OUT_DIR")?).join("ticketrail.v1.rs");
    let mut code = fs::read_to_string(&generated)?;
    for service in descriptors.file.iter().flat_map(|file| &file.service) {
        list_unary_calls(service, &mut code)?;
    }
    Ok(fs::write(generated, code)?)
}

/// Writes the calls of the macros in `src/unary.rs` of the crate.
fn list_unary_calls(service: &ServiceDescriptorProto, code: &mut String) -> std::fmt::Result {
    let name = service.name();
    let mut methods = Vec::new();
    for method in &service.method {
        if method.client_streaming() || method.server_streaming() {
            continue;
        }
        let path = format!("/ticketrail.v1.{name}/{}", method.name());
        let [request, response] = [method.input_type(), method.output_type()]
            .map(|message| message.trim_start_matches(".ticketrail.v1."));
        writeln!(
            code,
            "crate::unary::call!({path:?}, {request}, {response});"
        )?;
        methods.push(format!("    {}({request}),\n", snake_case(method.name())));
    }
    if methods.len() == service.method.len() {
        let server = format!("{}_server, {name}Server, {name}", snake_case(name));
        writeln!(
            code,
            "crate::unary::methods!(\n    {server},\n{});",
            methods.concat()
        )?;
    }
    Ok(())
}

fn snake_case(name: &str) -> String {
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !words.is_empty() {
            words.push('_');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}
