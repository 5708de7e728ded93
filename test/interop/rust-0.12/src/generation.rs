//! What is specific to the client of protocol 0.12.

use futures_util::StreamExt;
use iggy::prelude::*;
use serde_json::{Value, json};

use crate::tool::{
    confirmation, consumer, from, identifier, message_to, messages_from, options, partitioning, status, strategy, text, to, topic_options,
};

pub const CLIENT: &str = "iggy 0.11.1-edge.9 (Rust)";

pub fn external_group(id: Identifier) -> Result<Consumer, IggyError> {
    Ok(Consumer::external_group(id))
}

/// Copies the three settings that protocol 0.11 has as fields of a topic out of its options, in every topic of a result.
pub fn complete(result: Value) -> Value {
    match result {
        Value::Array(items) => items.into_iter().map(complete).collect(),
        Value::Object(mut fields) if fields.contains_key("options") => {
            for key in ["compression_algorithm", "message_expiry", "max_topic_size"] {
                if let Some(text) = fields["options"][key]["value"].as_str() {
                    let value = text.parse::<u64>().map_or_else(|_| json!(text), Value::from);
                    fields.insert(key.to_owned(), value);
                }
            }
            fields.into_iter().map(|(key, value)| (key, complete(value))).collect()
        }
        other => other,
    }
}

/// Carries out a command of `tool` whose method differs between the generations. None is what the client has no method for.
pub async fn carry_out(client: &IggyClient, command: &str, args: &Value) -> Result<Option<Value>, IggyError> {
    let id = |key: &str| identifier(&args[key]);
    let name = |key: &str| text(args, key);
    let number = |key: &str| args[key].as_u64().unwrap_or(0);
    let (count, partition) = (number("count") as u32, number("partition") as u32);
    let found = match command {
        "get_metadata_changes" => to(client.get_metadata_changes(&MetadataChangesQuery::default()).await?.has_more)?,
        "create_stream" => {
            let options = StreamCreateOptions { raw: options(args)?, ..Default::default() };
            to(client.create_stream(&name("stream"), &options).await?)?
        }
        "update_stream" => {
            let options = StreamUpdateOptions { name: from(&args["name"])?, raw: options(args)?, ..Default::default() };
            to(client.update_stream(&id("stream")?, &options).await?)?
        }
        "update_topic" | "reset_topic_options" => {
            let (message_expiry, raw) = topic_options(args)?;
            let raw_reset = from::<Option<_>>(&args["reset"])?.unwrap_or_default();
            let options = TopicUpdateOptions { name: from(&args["name"])?, message_expiry, raw, raw_reset, ..Default::default() };
            to(client.update_topic(&id("stream")?, &id("topic")?, &options).await?)?
        }
        "create_user" => {
            let (status, permissions) = (status(args).unwrap_or(UserStatus::Active), from(&args["permissions"])?);
            to(client.create_user(&name("user"), &name("password"), status, permissions, &UserCreateOptions::default()).await?)?
        }
        "update_user" => {
            let options = UserUpdateOptions { username: from(&args["name"])?, status: status(args), raw: options(args)?, ..Default::default() };
            to(client.update_user(&id("user")?, &options).await?)?
        }
        "poll_messages" => poll(client, args).await?,
        "send_sequenced" => {
            let (producer, mut messages) = (&args["producer"], messages_from(args)?);
            let producer = BatchProducer::new(from(&producer["id"])?, from(&producer["epoch"])?, from(&producer["sequence"])?)
                .ok_or(IggyError::InvalidCommand)?;
            let reply = client.send_producer_messages(&id("stream")?, &id("topic")?, partition, producer, &mut messages).await?;
            reply.confirmations.first().map_or(Value::Null, confirmation)
        }
        "produce_idempotently" => {
            let builder = client.producer(&name("stream"), &name("topic"))?.partitioning(partitioning(args)?).idempotent();
            let producer = builder.direct(DirectConfig::builder().batch_length(count).build()).build();
            producer.init().await?;
            let sent = producer.send(messages_from(args)?).await?;
            producer.shutdown().await;
            sent.confirmations.iter().map(confirmation).collect()
        }
        "consume" => {
            let builder = client.consumer_group(&text(&args["consumer"], "id"), &name("stream"), &name("topic"))?;
            let batches = PollOptions { count: 100, ..PollOptions::wait(IggyDuration::from(5_000_000)) };
            let mut consumer = builder.polling_strategy(strategy(args)).poll_options(batches).create_consumer_group_if_not_exists().build();
            consumer.init().await?;
            let mut got = Vec::new();
            while got.len() < count as usize {
                let received = consumer.next().await.ok_or(IggyError::Disconnected)??;
                got.push(message_to(&received.message)?);
                if got.len() == count as usize {
                    consumer.commit(received.checkpoint()).await?;
                }
            }
            consumer.shutdown().await?;
            json!(got)
        }
        _ => return Ok(None),
    };
    Ok(Some(found))
}

/// Polls once. The client makes a group's member name a partition, so a member asks its partitions in turn until one has messages.
async fn poll(client: &IggyClient, args: &Value) -> Result<Value, IggyError> {
    let (stream, topic, consumer) = (identifier(&args["stream"])?, identifier(&args["topic"])?, consumer(args)?);
    let mut partitions = vec![from(&args["partition"])?];
    if consumer.kind == ConsumerKind::ConsumerGroup {
        let assignment = client.sync_consumer_group(&stream, &topic, &consumer.id).await?;
        partitions = assignment.map_or(partitions, |assignment| assignment.partitions);
    }
    let options = PollOptions {
        count: from(&args["count"])?,
        max_wait: IggyDuration::from(args["wait"].as_u64().unwrap_or(0)),
        max_bytes: 8 << 20,
        commit: if args["auto_commit"] == true { CommitPolicy::OnRead } else { CommitPolicy::Manual },
        ..Default::default()
    };
    let mut reply = json!({"messages": []});
    for partition in partitions {
        let got = client.poll_messages(&stream, &topic, partition, &consumer, &strategy(args), options).await?;
        let messages = got.messages.iter().map(message_to).collect::<Result<Vec<_>, _>>()?;
        reply = json!({"partition_id": got.partition_id, "current_offset": got.current_offset, "messages": messages});
        if !got.messages.is_empty() {
            break;
        }
    }
    Ok(reply)
}
