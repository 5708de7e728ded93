//! What is specific to the client of protocol 0.11. The crate in ../rust-0.12 has its own version of this module and shares the others.

use futures_util::StreamExt;
use iggy::prelude::*;
use serde_json::{Value, json};

use crate::tool::{consumer, from, identifier, message_to, options, status, strategy, text, to, topic_options};

pub const CLIENT: &str = "iggy 0.11.0 (Rust)";

pub fn external_group(_: Identifier) -> Result<Consumer, IggyError> {
    Err(IggyError::FeatureUnavailable)
}

/// The results of this client already have all fields that the tests read.
pub fn complete(result: Value) -> Value {
    result
}

/// Carries out a command of `tool` whose method differs between the generations. None is what the client has no method for.
pub async fn carry_out(client: &IggyClient, command: &str, args: &Value) -> Result<Option<Value>, IggyError> {
    let id = |key: &str| identifier(&args[key]);
    let name = |key: &str| text(args, key);
    let number = |key: &str| args[key].as_u64().unwrap_or(0);
    let (count, partition) = (number("count") as u32, number("partition") as u32);
    let found = match command {
        "create_stream" => to(client.create_stream(&name("stream")).await?)?,
        "update_stream" => {
            let options = StreamUpdateOptions { raw: options(args)?, ..Default::default() };
            to(client.update_stream(&id("stream")?, &name("name"), &options).await?)?
        }
        "purge_stream" => to(client.purge_stream(&id("stream")?).await?)?,
        "update_topic" => {
            let (message_expiry, raw) = topic_options(args)?;
            let options = TopicUpdateOptions { message_expiry, raw, ..Default::default() };
            to(client.update_topic(&id("stream")?, &id("topic")?, &name("name"), &options).await?)?
        }
        "purge_topic" => to(client.purge_topic(&id("stream")?, &id("topic")?).await?)?,
        "poll_messages" => {
            let consumer = consumer(args)?;
            let partition = (consumer.kind == ConsumerKind::Consumer).then_some(partition);
            let commit = args["auto_commit"].as_bool().unwrap_or(false);
            let got = client.poll_messages(&id("stream")?, &id("topic")?, partition, &consumer, &strategy(args), count, commit).await?;
            let messages = got.messages.iter().map(message_to).collect::<Result<Vec<_>, _>>()?;
            json!({"partition_id": got.partition_id, "current_offset": got.current_offset, "messages": messages})
        }
        "consume" => {
            let mut consumer = client
                .consumer_group(&text(&args["consumer"], "id"), &name("stream"), &name("topic"))?
                .polling_strategy(strategy(args))
                .batch_length(100)
                .poll_interval(IggyDuration::from(50_000))
                .create_consumer_group_if_not_exists()
                .auto_join_consumer_group()
                .build();
            consumer.init().await?;
            let mut got = Vec::new();
            while got.len() < count as usize {
                match consumer.next().await {
                    Some(received) => got.push(message_to(&received?.message)?),
                    None => return Err(IggyError::Disconnected),
                }
            }
            consumer.shutdown().await?;
            json!(got)
        }
        "flush_unsaved_buffer" => to(client.flush_unsaved_buffer(&id("stream")?, &id("topic")?, partition, true).await?)?,
        "create_user" => {
            let status = status(args).unwrap_or(UserStatus::Active);
            to(client.create_user(&name("user"), &name("password"), status, from(&args["permissions"])?).await?)?
        }
        "update_user" => {
            let options = UserUpdateOptions { raw: options(args)?, ..Default::default() };
            to(client.update_user(&id("user")?, args["name"].as_str(), status(args), &options).await?)?
        }
        _ => return Ok(None),
    };
    Ok(Some(found))
}
