//! Sends ten orders and reads them as a member of a consumer group, using Apache Iggy's client.
//!
//! `WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 cargo run`

use std::error::Error;
use std::str::FromStr;

use futures_util::StreamExt;
use iggy::prelude::*;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let connect = std::env::var("WHIPPET_CONNECT")?;
    let one = connect.split(',').next().unwrap_or_default(); // this client takes one address; any node works
    let client = IggyClient::from_connection_string(one)?;
    client.connect().await?;

    let producer = client
        .producer("shop", "rust-orders")?
        .create_stream_if_not_exists()
        .create_topic_if_not_exists(3, IggyExpiry::NeverExpire, MaxTopicSize::ServerDefault)
        .build();
    producer.init().await?;
    for number in 0..10 {
        let order = IggyMessage::from_str(&format!("order {number}"))?;
        producer.send(vec![order]).await?;
    }

    let mut billing = client
        .consumer_group("billing", "shop", "rust-orders")?
        .create_consumer_group_if_not_exists()
        .auto_join_consumer_group()
        .auto_commit(AutoCommit::Disabled)
        .polling_strategy(PollingStrategy::next())
        .build();
    billing.init().await?;
    for _ in 0..10 {
        let order = billing.next().await.ok_or("the consumer ended")??;
        println!("billed {}", String::from_utf8_lossy(&order.message.payload));
        // Commit after the work. `AutoCommit::When` commits before it, so a crash would lose the order.
        billing
            .store_offset(order.message.header.offset, Some(order.partition_id))
            .await?;
    }
    billing.shutdown().await?;
    Ok(())
}
