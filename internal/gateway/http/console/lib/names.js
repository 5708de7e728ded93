// A topic has a Kafka name, and a name in a stream. Kafka's clients create their topics in one stream, where both are the same.

export const kafkaStream = 'kafka';

// kafkaName falls back to the stream and topic in a cluster whose version has no Kafka names yet.
export const kafkaName = (topic) => topic.kafka_name || `${topic.stream.name}/${topic.name}`;

// inKafkaStream reports whether the Kafka name says all about a topic's names, so that its stream need not be shown.
export const inKafkaStream = (topic) => topic.stream.name === kafkaStream && topic.kafka_name === topic.name;

// kafkaTopicPath is the API path of a topic by its Kafka name, which is never "." or "..".
export const kafkaTopicPath = (topicName) => `kafka/topics/${encodeURIComponent(topicName)}`;

// groupQuery addresses a Kafka group. Its name can be anything, including "..", which a path cannot hold.
export const groupQuery = (groupName) => `?name=${encodeURIComponent(groupName)}`;
