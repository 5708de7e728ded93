//! Does what it is told on its standard input, line by line, as test/conformance/python/tool.py does, which describes the lines.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex};

use base64::{Engine, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use iggy::prelude::*;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

use crate::generation;

type Clients = Mutex<HashMap<u64, Arc<IggyClient>>>;

pub async fn run() -> Result<(), String> {
    let clients = Arc::new(Clients::default());
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await.map_err(|error| format!("read a request: {error}"))? {
        let request: Value = serde_json::from_str(&line).map_err(|error| format!("request {line:.100}: {error}"))?;
        let clients = clients.clone();
        tokio::spawn(async move {
            let reply = match answer(&clients, &request).await {
                Ok(Some(ok)) => json!({"id": request["id"], "ok": ok}),
                Ok(None) => {
                    let error = json!({"code": 5, "text": "the client has no method for it"});
                    json!({"id": request["id"], "unsupported": true, "error": error})
                }
                Err(error) => json!({"id": request["id"], "error": {"code": error.as_code(), "text": error.to_string()}}),
            };
            println!("{reply}");
        });
    }
    Ok(())
}

/// None is what the client has no method for.
async fn answer(clients: &Clients, request: &Value) -> Result<Option<Value>, IggyError> {
    let (name, command, args) = (request["client"].as_u64().unwrap_or(0), request["do"].as_str().unwrap_or(""), &request["args"]);
    if command == "connect" {
        let client = connect(args).await?;
        clients.lock().expect("no panic with the lock").insert(name, Arc::new(client));
        return Ok(Some(Value::Null));
    }
    let found = clients.lock().expect("no panic with the lock").get(&name).cloned();
    let client = found.ok_or(IggyError::NotConnected)?;
    if command == "disconnect" {
        clients.lock().expect("no panic with the lock").remove(&name);
        client.shutdown().await?;
        return Ok(Some(Value::Null));
    }
    Ok(carry_out(&client, command, args).await?.map(generation::complete))
}

async fn connect(args: &Value) -> Result<IggyClient, IggyError> {
    let (address, username, password) = (text(args, "address"), text(args, "username"), text(args, "password"));
    let login = match (args["token"].as_str(), username.as_str()) {
        (Some(token), _) => AutoLogin::Enabled(Credentials::PersonalAccessToken(token.to_owned().into())),
        (None, "") => AutoLogin::Disabled,
        _ => AutoLogin::Enabled(Credentials::UsernamePassword(username.clone(), password.clone().into())),
    };
    let soon = IggyDuration::from(50_000); // µs
    let mut plain = IggyClient::builder();
    if let Some(key) = args["encryption_key"].as_str() {
        plain = plain.with_encryptor(Arc::new(EncryptorKind::Aes256Gcm(Aes256GcmEncryptor::from_base64_key(key)?)));
    }
    macro_rules! builder {
        ($transport:ident) => {
            plain
                .$transport()
                .with_server_address(address)
                .with_auto_sign_in(login)
                .with_reconnection_interval(NonZeroIggyDuration::try_from(soon).expect("not zero"))
                .with_reestablish_after(soon)
        };
    }
    macro_rules! secured {
        ($builder:expr) => {
            match args["tls"].as_str() {
                None => $builder,
                Some("any") => $builder.with_tls_enabled(true).with_tls_domain("localhost".to_owned()).with_tls_validate_certificate(false),
                Some(file) => $builder.with_tls_enabled(true).with_tls_domain("localhost".to_owned()).with_tls_ca_file(file.to_owned()),
            }
        };
    }
    let client = match args["transport"].as_str() {
        Some("http") => {
            let client = IggyClient::builder().with_http().with_api_url(address).build()?;
            if !username.is_empty() {
                client.login_user(&username, &password).await?;
            }
            return Ok(client);
        }
        Some("quic") => builder!(with_quic).build()?,
        Some("websocket") => secured!(builder!(with_websocket)).build()?,
        _ => secured!(builder!(with_tcp)).build()?,
    };
    client.connect().await?;
    Ok(client)
}

async fn carry_out(client: &IggyClient, command: &str, args: &Value) -> Result<Option<Value>, IggyError> {
    let id = |key: &str| identifier(&args[key]);
    let name = |key: &str| text(args, key);
    let number = |key: &str| args[key].as_u64().unwrap_or(0);
    let (count, partition) = (number("count") as u32, number("partition") as u32);
    let found = match command {
        "raw" => {
            let reply = client.send_binary_request(number("code") as u32, bytes(&args["payload"])?).await?;
            json!(BASE64.encode(reply))
        }
        "ping" => to(client.ping().await?)?,
        "login_user" => to(client.login_user(&name("user"), &name("password")).await?)?,
        "login_with_personal_access_token" => to(client.login_with_personal_access_token(&name("token")).await?)?,
        "logout_user" => to(client.logout_user().await?)?,
        "get_stats" => to(client.get_stats().await?)?,
        "get_me" => to(client.get_me().await?)?,
        "get_client" => to(client.get_client(number("client") as u32).await?)?,
        "get_clients" => to(client.get_clients().await?)?,
        "get_cluster_metadata" => to(client.get_cluster_metadata().await?)?,
        "get_snapshot" => {
            let snapshot = client.snapshot(SnapshotCompression::Deflated, vec![SystemSnapshotType::All]).await?;
            json!(BASE64.encode(snapshot.0))
        }
        "describe_options" => {
            let scope = match args["scope"].as_str() {
                Some("stream") => OptionsScope::Stream,
                Some("user") => OptionsScope::User,
                _ => OptionsScope::Topic,
            };
            to(client.describe_options(scope).await?)?
        }

        "get_stream" => to(client.get_stream(&id("stream")?).await?)?,
        "get_streams" => to(client.get_streams().await?)?,
        "delete_stream" => to(client.delete_stream(&id("stream")?).await?)?,

        "create_topic" => {
            let (message_expiry, raw) = topic_options(args)?;
            let options = TopicCreateOptions { partitions_count: Some(count), message_expiry, raw, ..Default::default() };
            to(client.create_topic(&id("stream")?, &name("topic"), &options).await?)?
        }
        "get_topic" => to(client.get_topic(&id("stream")?, &id("topic")?).await?)?,
        "get_topics" => to(client.get_topics(&id("stream")?).await?)?,
        "delete_topic" => to(client.delete_topic(&id("stream")?, &id("topic")?).await?)?,
        "create_partitions" => to(client.create_partitions(&id("stream")?, &id("topic")?, count).await?)?,
        "delete_partitions" => to(client.delete_partitions(&id("stream")?, &id("topic")?, count).await?)?,
        "delete_segments" => to(client.delete_segments(&id("stream")?, &id("topic")?, partition, count).await?)?,

        "send_messages" => {
            let (place, mut messages) = (partitioning(args)?, messages_from(args)?);
            let reply = client.send_messages(&id("stream")?, &id("topic")?, &place, &mut messages).await?;
            reply.confirmations.first().map_or(Value::Null, confirmation)
        }
        "produce" => {
            let builder = client.producer(&name("stream"), &name("topic"))?.partitioning(partitioning(args)?);
            let producer = if args["background"].as_bool().unwrap_or(false) {
                builder.background(BackgroundConfig::builder().batch_length(count as usize).num_shards(4).build())
            } else {
                builder.direct(DirectConfig::builder().batch_length(count).build())
            }
            .build();
            producer.init().await?;
            let sent = producer.send(messages_from(args)?).await?;
            producer.shutdown().await;
            sent.confirmations.iter().map(confirmation).collect()
        }
        "get_consumer_offset" => {
            to(client.get_consumer_offset(&consumer(args)?, &id("stream")?, &id("topic")?, Some(partition)).await?)?
        }
        "store_consumer_offset" => {
            let offset = number("offset");
            to(client.store_consumer_offset(&consumer(args)?, &id("stream")?, &id("topic")?, Some(partition), offset).await?)?
        }
        "delete_consumer_offset" => {
            to(client.delete_consumer_offset(&consumer(args)?, &id("stream")?, &id("topic")?, Some(partition)).await?)?
        }

        "create_consumer_group" => to(client.create_consumer_group(&id("stream")?, &id("topic")?, &name("group")).await?)?,
        "get_consumer_group" => to(client.get_consumer_group(&id("stream")?, &id("topic")?, &id("group")?).await?)?,
        "get_consumer_groups" => to(client.get_consumer_groups(&id("stream")?, &id("topic")?).await?)?,
        "delete_consumer_group" => to(client.delete_consumer_group(&id("stream")?, &id("topic")?, &id("group")?).await?)?,
        "join_consumer_group" => to(client.join_consumer_group(&id("stream")?, &id("topic")?, &id("group")?).await?)?,
        "leave_consumer_group" => to(client.leave_consumer_group(&id("stream")?, &id("topic")?, &id("group")?).await?)?,

        "get_user" => to(client.get_user(&id("user")?).await?)?,
        "get_users" => to(client.get_users().await?)?,
        "delete_user" => to(client.delete_user(&id("user")?).await?)?,
        "update_permissions" => to(client.update_permissions(&id("user")?, from(&args["permissions"])?).await?)?,
        "change_password" => to(client.change_password(&id("user")?, &name("password"), &name("new_password")).await?)?,
        "get_personal_access_tokens" => to(client.get_personal_access_tokens().await?)?,
        "create_personal_access_token" => {
            let expiry = match number("expiry") {
                0 => PersonalAccessTokenExpiry::NeverExpire,
                micros => PersonalAccessTokenExpiry::ExpireDuration(IggyDuration::from(micros)),
            };
            to(client.create_personal_access_token(&name("name"), expiry).await?)?
        }
        "delete_personal_access_token" => to(client.delete_personal_access_token(&name("name")).await?)?,
        _ => return generation::carry_out(client, command, args).await,
    };
    Ok(Some(found))
}

pub fn confirmation(sent: &SendMessagesConfirmationResponse) -> Value {
    json!({"partition_id": sent.partition_id, "base_offset": sent.base_offset})
}

/// The client's own objects have the field names of the JSON interface.
pub fn to(found: impl Serialize) -> Result<Value, IggyError> {
    serde_json::to_value(found).map_err(|_| IggyError::CannotSerializeResource)
}

pub fn from<T: DeserializeOwned>(given: &Value) -> Result<T, IggyError> {
    serde_json::from_value(given.clone()).map_err(|_| IggyError::CannotDeserializeResource)
}

pub fn text(args: &Value, key: &str) -> String {
    args[key].as_str().unwrap_or("").to_owned()
}

fn bytes(given: &Value) -> Result<Bytes, IggyError> {
    let decoded = BASE64.decode(given.as_str().unwrap_or("")).map_err(|_| IggyError::InvalidFormat)?;
    Ok(decoded.into())
}

/// A number is an id, a text a name, also when it looks like a number.
pub fn identifier(given: &Value) -> Result<Identifier, IggyError> {
    match given.as_u64() {
        Some(number) => Identifier::numeric(number as u32),
        None => Identifier::named(given.as_str().unwrap_or("")),
    }
}

pub fn consumer(args: &Value) -> Result<Consumer, IggyError> {
    let id = identifier(&args["consumer"]["id"])?;
    Ok(match args["consumer"]["kind"].as_str() {
        Some("group") => Consumer::group(id),
        Some("external") => generation::external_group(id)?,
        _ => Consumer::new(id),
    })
}

pub fn status(args: &Value) -> Option<UserStatus> {
    match args["status"].as_str() {
        Some("inactive") => Some(UserStatus::Inactive),
        Some(_) => Some(UserStatus::Active),
        None => None,
    }
}

/// An expiry in microseconds is a value of its own kind: as a text it would need a unit.
pub fn topic_options(args: &Value) -> Result<(Option<IggyExpiry>, BTreeMap<String, String>), IggyError> {
    let mut raw = options(args)?;
    let expiry = raw.get("message_expiry").and_then(|text| text.parse::<u64>().ok()).map(IggyExpiry::from);
    if expiry.is_some() {
        raw.remove("message_expiry");
    }
    Ok((expiry, raw))
}

pub fn options(args: &Value) -> Result<BTreeMap<String, String>, IggyError> {
    if args["options"].is_null() { Ok(BTreeMap::new()) } else { from(&args["options"]) }
}

pub fn strategy(args: &Value) -> PollingStrategy {
    let value = args["strategy"]["value"].as_u64().unwrap_or(0);
    match args["strategy"]["kind"].as_str() {
        Some("offset") => PollingStrategy::offset(value),
        Some("timestamp") => PollingStrategy::timestamp(value.into()),
        Some("last") => PollingStrategy::last(),
        Some("next") => PollingStrategy::next(),
        _ => PollingStrategy::first(),
    }
}

pub fn partitioning(args: &Value) -> Result<Partitioning, IggyError> {
    let place = &args["partitioning"];
    Ok(match place["kind"].as_str() {
        Some("partition") => Partitioning::partition_id(place["id"].as_u64().unwrap_or(0) as u32),
        Some("key") => Partitioning::messages_key(&bytes(&place["value"])?)?,
        _ => Partitioning::balanced(),
    })
}

pub fn messages_from(args: &Value) -> Result<Vec<IggyMessage>, IggyError> {
    args["messages"].as_array().into_iter().flatten().map(message_from).collect()
}

fn message_from(message: &Value) -> Result<IggyMessage, IggyError> {
    let mut headers = BTreeMap::new();
    for header in message["headers"].as_array().into_iter().flatten() {
        headers.insert(from::<HeaderKey>(&header["key"])?, from::<HeaderValue>(&header["value"])?);
    }
    let id = message["id"].as_str().and_then(|id| id.parse().ok()).unwrap_or(0);
    IggyMessage::builder()
        .id(id)
        .payload(bytes(&message["payload"])?)
        .maybe_user_headers((!headers.is_empty()).then_some(headers))
        .build()
}

pub fn message_to(message: &IggyMessage) -> Result<Value, IggyError> {
    let mut headers = Vec::new();
    for (key, value) in message.user_headers_map()?.unwrap_or_default() {
        headers.push(json!({"key": to(key)?, "value": to(value)?}));
    }
    Ok(json!({
        "offset": message.header.offset,
        "timestamp": message.header.timestamp,
        "id": message.header.id.to_string(),
        "checksum": message.header.checksum.to_string(),
        "payload": BASE64.encode(&message.payload),
        "headers": headers,
    }))
}
