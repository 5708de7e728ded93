//! Drives a Whippet node with Iggy's Rust client of protocol 0.12, unmodified. The commands `e1`, `bench` and `tool` are those of the
//! crate in ../rust, which describes them.

#[path = "../../rust/src/bench.rs"]
mod bench;
#[path = "../../rust/src/e1.rs"]
mod e1;
mod generation;
#[path = "../../rust/src/session.rs"]
mod session;
#[path = "../../rust/src/tool.rs"]
mod tool;

use std::process::ExitCode;

#[tokio::main]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let outcome = match arguments.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["e1", address, topic] => e1::run(address, topic).await,
        ["bench", flags @ ..] => match bench::Plan::parse(flags) {
            Ok(plan) => bench::run(plan).await,
            Err(message) => Err(message),
        },
        ["tool"] => tool::run().await,
        _ => Err("usage: whippet-interop-012 e1 HOST:PORT STREAM/TOPIC | bench FLAGS | tool".to_owned()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("Error: {message}");
            ExitCode::FAILURE
        }
    }
}
