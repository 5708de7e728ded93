openapi: 3.0.3
info:
  title: Whippet
  version: 0.7.0
  description: |
    Whippet's HTTP API, compatible with that of Apache Iggy (protocol 0.11.0). Any node of a cluster accepts requests.

    Streams, topics, groups and users are addressed by id or by name. A path segment that parses as a 32-bit number is an id, even `007`.
    Use the id for an object whose name is such a number, `.`, `..` or `/`, and for a user named `logout`.

    A request that modifies state is never redirected: if its path has an empty, `.` or `..` segment, it is rejected with 400.
    Errors use the `Error` schema, except that a request that cannot be parsed gets a plain-text response.
    An unknown field of a request body is ignored and named in a `Warning` header, as are the `options` of a new stream or user, except
    that `encryption_key` is refused. Changes below `/kafka` and `/mirrors` refuse unknown fields.

    Ids and names are reused. Administrative requests, offset writes and sends take any number of `pin` query parameters (see `/pin`),
    and fail with 409 and `stale_pin` if a pinned id or name no longer refers to the same object.
    They also take `force=true`, which overrides a 409 with `compacted_keys_move`, `ordered_keys_move` or `schemas_in_use`.
security:
  - bearer: []
paths:
  /ping:
    get:
      summary: Check that the node is reachable. No authentication required.
      security: []
      responses:
        "200": {description: Success, content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /healthz:
    get:
      summary: Liveness check. Restart the process if it fails. No authentication required.
      security: []
      responses:
        "200": {description: Success, content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /servingz:
    get:
      summary: |
        Health check for load balancers. Succeeds if the metadata has a leader and this node's copy is current. The state of individual
        partitions is ignored. No authentication required.
      security: []
      responses:
        "200": {description: The node can serve clients, content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /readyz:
    get:
      summary: |
        Readiness check for rolling restarts. Succeeds if this node's metadata is current and its replicas have all committed data, unless
        its disk is full. A standalone node is ready even if a partition has failed. The result is cached for one second. No authentication
        required.
      security: []
      parameters:
        - {name: exclude, in: query, description: Ignore partitions that have no primary on any node., schema: {type: string, enum: [leaderless]}}
      responses:
        "200": {description: Ready, content: {application/json: {schema: {$ref: "#/components/schemas/Readiness"}}}}
        "503": {description: Not ready, content: {application/json: {schema: {$ref: "#/components/schemas/Readiness"}}}}
        default: {$ref: "#/components/responses/Error"}
  /stats:
    get:
      summary: Get this node's statistics.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Stats"}}}}
        default: {$ref: "#/components/responses/Error"}
  /metrics:
    get:
      summary: |
        Get Prometheus metrics. The path is set by `http.metrics.endpoint`. `http.metrics.token` and users with `read_servers` get all series.
        Other active users get per-topic series only for topics that they can read.
      responses:
        "200": {description: Success, content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /options/{scope}:
    parameters:
      - {name: scope, in: path, required: true, schema: {type: string, enum: [topic, stream, user]}}
    get:
      summary: List the options of a topic, stream or user.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/OptionSpec"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /snapshot:
    post:
      summary: Download a diagnostic archive with this node's logs, configuration and host information. It contains no secrets or messages.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/SnapshotRequest"}}}}
      responses:
        "200": {description: Success, content: {application/zip: {schema: {type: string, format: binary}}}}
        "501": {description: Unsupported compression method, content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
        default: {$ref: "#/components/responses/Error"}
  /cluster/metadata:
    get:
      summary: List the nodes of the cluster.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ClusterMetadata"}}}}
        default: {$ref: "#/components/responses/Error"}
  /metadata/changes:
    get:
      summary: Iggy 0.10's metadata change feed, which Whippet does not offer. Always returns 501.
      responses:
        default: {$ref: "#/components/responses/Error"}
  /cluster/placement:
    get:
      summary: List the nodes with their zones, states and replica counts, and the running replica moves.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Placement"}}}}
        default: {$ref: "#/components/responses/Error"}
  /cluster/info:
    get:
      summary: Get Kafka's cluster ID, and each node's broker ID, rack and addresses.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ClusterInfo"}}}}
        default: {$ref: "#/components/responses/Error"}
  /cluster/health:
    get:
      summary: Check the nodes and all partitions. The status is 200 whatever the verdict.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ClusterHealth"}}}}
        default: {$ref: "#/components/responses/Error"}
  /cluster/events:
    get:
      summary: Get the last 100 events that this node has seen since its start, newest first. Requires `read_servers`.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ClusterEvents"}}}}
        default: {$ref: "#/components/responses/Error"}
  /cluster/scrub:
    get:
      summary: Get the progress and the results of the scrub. Requires `read_servers`.
      parameters:
        - {name: node, in: query, description: "Default: all nodes", schema: {type: string}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ScrubStatus"}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Start verifying and repairing all segments, in place of a running pass. Requires `manage_servers`.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              example: {rate: 67108864}
              additionalProperties: false
              properties:
                node: {type: string, description: "Default: all nodes"}
                rate: {type: integer, description: "Bytes per second on each node. Default: 64 MiB"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ScrubStatus"}}}}
        default: {$ref: "#/components/responses/Error"}
  /cluster/nodes/{node}:
    parameters:
      - {name: node, in: path, required: true, schema: {type: string}}
    get:
      summary: Get a node's addresses, effective configuration and disk use per topic, through any node.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/DescribedNode"}}}}
        default: {$ref: "#/components/responses/Error"}
  /cluster/nodes/{node}/removal:
    parameters:
      - {name: node, in: path, required: true, schema: {type: string}}
    put:
      summary: Drain a node, which then leaves the cluster. A refusal is 409 with the reason.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NodeRemoval"}}}}
      responses:
        "202": {description: Started}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Stop draining a node.
      responses:
        "202": {description: Accepted}
        default: {$ref: "#/components/responses/Error"}
  /activity/nodes:
    get:
      summary: Get the counters of all nodes. Compare two responses to compute rates.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/NodesActivity"}}}}
        default: {$ref: "#/components/responses/Error"}
  /activity/streams:
    get:
      summary: Get this node's view of the activity in the streams and topics on which the caller has any permission.
      parameters:
        - {name: policy, in: query, description: Add each topic's retention and replication factor, schema: {type: boolean}}
        - {name: include, in: query, description: Add the pins, schema: {type: string, enum: [pin]}}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/StreamActivity"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /pin:
    get:
      summary: |
        Get the pin of an object, by the names or ids that a later request will use. The status is 404 if the object does not exist, or if
        the caller may not see it.
      parameters:
        - name: kind
          in: query
          required: true
          description: The pin of a topic also ends when its offsets restart, that of a Kafka group with a rebalance, and that of a user's permissions when they change
          schema: {type: string, enum: [stream, topic, kafka_topic, consumer_group, kafka_group, queue, user, permissions, token, mirror, node]}
        - {name: stream, in: query, schema: {type: string}}
        - {name: stream_id, in: query, schema: {type: integer}}
        - {name: topic, in: query, schema: {type: string}}
        - {name: topic_id, in: query, schema: {type: integer}}
        - {name: name, in: query, description: For all kinds except stream and topic, schema: {type: string}}
        - {name: id, in: query, description: In place of the name of a user or consumer group, schema: {type: integer}}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Pin"}}}}
        default: {$ref: "#/components/responses/Error"}
  /activity/history:
    get:
      summary: Get the cluster's traffic and consumer lag in the last 15 minutes, as sampled by this node. Returns 501 unless `http.web_ui` is set.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ActivityHistory"}}}}
        default: {$ref: "#/components/responses/Error"}
  /consumer-groups:
    get:
      summary: List the consumer groups of all topics that the caller can read, with their lag.
      parameters:
        - {name: include, in: query, description: Also list Kafka consumer groups once per topic, schema: {type: string, enum: [kafka_group]}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/ConsumerGroupSummary"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /schema-registry/subjects:
    get:
      summary: List the subjects of the node's schema registry whose topic the caller may describe. The status is 502 if the registry fails.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Subjects"}}}}
        default: {$ref: "#/components/responses/Error"}
  /schema-registry/subjects/{subject}:
    get:
      summary: Get a version of a subject that the caller may read. The status is 502 if the registry fails.
      parameters:
        - {name: subject, in: path, required: true, schema: {type: string}}
        - {name: name, in: query, required: false, description: "Replaces the subject of the path, in which a browser cannot send `..`", schema: {type: string}}
        - {name: version, in: query, required: false, description: A number or latest, schema: {type: string, default: latest}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Subject"}}}}
        default: {$ref: "#/components/responses/Error"}
  /kafka/groups:
    get:
      summary: List the Kafka consumer groups that the caller may use, with their total lag.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/KafkaGroupList"}}}}
        default: {$ref: "#/components/responses/Error"}
  /kafka/group:
    parameters:
      - {name: name, in: query, required: true, description: The group id, schema: {type: string}}
    get:
      summary: Get a Kafka consumer group with its members, and its offsets and lag on all topics.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/KafkaGroupDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete a Kafka consumer group with all of its offsets. Returns 409 while it has members.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /kafka/group/trend:
    parameters:
      - {name: name, in: query, required: true, description: The group id, schema: {type: string}}
    get:
      summary: Tell whether a Kafka consumer group is catching up.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/GroupTrend"}}}}
        default: {$ref: "#/components/responses/Error"}
  /kafka/group/seek:
    parameters:
      - {name: name, in: query, required: true, description: The group id, schema: {type: string}}
    post:
      summary: Move a Kafka consumer group in all selected partitions or in none, and create it if necessary. Returns 409 while it has members.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/KafkaSeek"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/KafkaGroupChange"}}}}
        default: {$ref: "#/components/responses/Error"}
  /kafka/group/offsets:
    parameters:
      - {name: name, in: query, required: true, description: The group id, schema: {type: string}}
      - {name: topic, in: query, required: true, description: Its Kafka name, schema: {type: string}}
      - {name: partition_id, in: query, required: false, description: "Default: all", schema: {type: integer, minimum: 0, maximum: 4294967295}}
    delete:
      summary: Delete the offsets of a Kafka consumer group on a topic. Returns 409 while a member subscribes to the topic.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /transaction:
    get:
      summary: Get a transactional id with the partitions of its open transaction. Requires its owner, or the global manage_streams.
      parameters:
        - {name: id, in: query, required: true, description: The transactional id, schema: {type: string}}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/TransactionDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
  /transaction/abort:
    post:
      summary: Abort an open transaction and fence its producer. Returns 409 if it is not open, or is committing.
      parameters:
        - {name: id, in: query, required: true, description: The transactional id, schema: {type: string}}
        - {name: number, in: query, required: false, description: "The transaction's number, which makes the request safe to repeat. Default: the open one", schema: {type: string}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /blocked-partitions:
    get:
      summary: List the partitions in which an open transaction holds consumers back, in all topics that the caller may read.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/BlockedPartitions"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/blocked-partitions:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: List the partitions of a topic in which an open transaction holds consumers back.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/BlockedPartitions"}}}}
        default: {$ref: "#/components/responses/Error"}
  /connections:
    get:
      summary: List the client connections of all nodes, with their users, software and consumer groups.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Connections"}}}}
        default: {$ref: "#/components/responses/Error"}
  /clients:
    get:
      summary: List the clients connected to this node.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Client"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /clients/{client_id}:
    parameters:
      - {name: client_id, in: path, required: true, schema: {type: integer, minimum: 0, maximum: 4294967295}}
    get:
      summary: Get a client connection.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ClientDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
  /users/login:
    post:
      summary: Log in with a user name and password. No bearer token required.
      security: []
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Login"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Identity"}}}}
        default: {$ref: "#/components/responses/Error"}
  /users/refresh-token:
    post:
      summary: Exchange a valid token for a new one, for up to 24 hours after the login.
      security: []
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Token"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Identity"}}}}
        default: {$ref: "#/components/responses/Error"}
  /users/logout:
    delete:
      summary: Log out. The token and its renewals end on all nodes. The user's other logins stay.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /personal-access-tokens/login:
    post:
      summary: Log in with a personal access token. No bearer token required.
      security: []
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Token"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Identity"}}}}
        default: {$ref: "#/components/responses/Error"}
  /sso:
    get:
      summary: List the OpenID Connect providers through which the console logs users in. No bearer token required.
      description: >-
        Any node serves any step of such a login. A step fails with the code `login_refused` (400), which is final, with
        `unknown_provider` (404), or with `provider_unavailable` (503), which is worth a retry.
      security: []
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {type: array, items: {type: object, required: [id, name], properties: {id: {type: string}, name: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /sso/cli:
    get:
      summary: List the clients with which the CLI logs in at the trusted issuers. No bearer token required.
      security: []
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [issuer, client_id, scope]
                  properties:
                    issuer: {type: string}
                    client_id: {type: string}
                    client_secret: {type: string, description: "That of a desktop client, which is not confidential"}
                    scope: {type: string, description: Separated by spaces}
                    parameters: {type: string, description: A URL query for the authorization request}
                    redirect_url: {type: string, description: Omitted if the client may use only the device flow}
                    use_id_token: {type: boolean}
                    groups_claim: {type: string}
        default: {$ref: "#/components/responses/Error"}
  /sso/{provider}/begin:
    parameters: [{$ref: "#/components/parameters/Provider"}]
    post:
      summary: Begin a login through a provider. It must be finished within 10 minutes.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [console_url]
              example: {console_url: "https://whippet.example.com/ui/"}
              properties: {console_url: {type: string, description: "The console's address in the browser, which must be `redirect_url`"}}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [authorization_url, flow]
                properties:
                  authorization_url: {type: string, description: Where the user logs in}
                  flow: {type: string, description: The encrypted state of this attempt. Keep it secret}
        default: {$ref: "#/components/responses/Error"}
  /sso/{provider}/finish:
    parameters: [{$ref: "#/components/parameters/Provider"}]
    post:
      summary: Exchange the provider's response for a bearer token, which is its access token or, with `use_id_token`, its ID token.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [flow, response]
              example: {flow: FLOW, response: "code=CODE&state=STATE"}
              properties:
                flow: {type: string}
                response: {type: string, description: "The query with which the provider has returned the browser, without `?`"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ProviderLogin"}}}}
        default: {$ref: "#/components/responses/Error"}
  /sso/{provider}/renew:
    parameters: [{$ref: "#/components/parameters/Provider"}]
    post:
      summary: Get a new access token from the provider. Use each session only once.
      description: >-
        A response without `access_token` means that the new token could not be verified yet, so retry with its `session`. If `renewable`
        is false, the provider has returned no ID token, and the login ends with the current one.
      security: []
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ProviderSession"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ProviderLogin"}}}}
        default: {$ref: "#/components/responses/Error"}
  /sso/{provider}/logout:
    parameters: [{$ref: "#/components/parameters/Provider"}]
    post:
      summary: End the session and its tokens on all nodes, and revoke its refresh token if the provider supports that.
      security: []
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ProviderSession"}}}}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [logout_url, revoked]
                properties:
                  logout_url: {type: string, description: Where the browser logs out of the provider. Empty if none is known}
                  revoked: {type: boolean, description: False if the session or one of its tokens may still be valid}
        default: {$ref: "#/components/responses/Error"}
  /users:
    get:
      summary: List users.
      parameters:
        - {name: include, in: query, description: Add the pin of each user's id, schema: {type: string, enum: [pin]}}
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Order"}
        - {$ref: "#/components/parameters/Descending"}
        - {$ref: "#/components/parameters/NameFilter"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: A page if the request has `limit` or `cursor`, and otherwise an array of all matching entries
          content:
            application/json:
              schema:
                oneOf:
                  - {type: array, items: {$ref: "#/components/schemas/User"}}
                  - allOf: [{$ref: "#/components/schemas/Page"}, {properties: {items: {type: array, items: {$ref: "#/components/schemas/User"}}}}]
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Create a user.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewUser"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/UserDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
  /users/{user_id}:
    parameters:
      - {name: user_id, in: path, required: true, schema: {type: string}}
    get:
      summary: Get a user. `me` is the authenticated user.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/UserDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
    put:
      summary: Rename, activate or deactivate a user.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/UserUpdate"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete a user and its allow ACLs.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /users/{user_id}/password:
    parameters:
      - {name: user_id, in: path, required: true, schema: {type: string}}
    put:
      summary: Change a user's password, and end its logins with the old one. Changing another user's also deletes that user's access tokens.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/PasswordChange"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /users/{user_id}/permissions:
    parameters:
      - {name: user_id, in: path, required: true, schema: {type: string}}
    put:
      summary: Replace a user's permissions.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/PermissionsUpdate"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /users/{user_id}/personal-access-tokens:
    parameters:
      - {name: user_id, in: path, required: true, schema: {type: string}}
    get:
      summary: List a user's personal access tokens, including expired ones. Another user's require `manage_users`, and root's require root.
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/AccessTokenInfo"}}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete all personal access tokens of a user, and end their logins. It requires the same permissions as listing them.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /personal-access-tokens:
    get:
      summary: List the caller's personal access tokens.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/AccessTokenInfo"}}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Create a personal access token. Its secret is returned only once. An `expiry` of 0 means never.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewAccessToken"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/RawToken"}}}}
        default: {$ref: "#/components/responses/Error"}
  /personal-access-tokens/{name}:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    delete:
      summary: Delete a personal access token.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /kafka/topics:
    get:
      summary: List the topics that the caller may read or write, sorted by their Kafka names.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/KafkaTopic"}}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Create a topic by its Kafka name.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewKafkaTopic"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/KafkaTopic"}}}}
        "204": {description: The dry run succeeded}
        default: {$ref: "#/components/responses/Error"}
  /kafka/topics/{name}:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    get:
      summary: Get a topic's Kafka configs, and the replicas and offsets of its partitions.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/KafkaTopicDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete a topic by its Kafka name.
      responses:
        "204": {description: Deleted}
        default: {$ref: "#/components/responses/Error"}
  /kafka/topics/{name}/configs:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    get:
      summary: List all of a topic's Kafka configs.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/KafkaConfig"}}}}}
        default: {$ref: "#/components/responses/Error"}
    put:
      summary: Set and delete configs, all or none. The others keep their values.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/KafkaConfigChanges"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/KafkaConfig"}}}}}
        "204": {description: The dry run succeeded}
        default: {$ref: "#/components/responses/Error"}
  /kafka/topics/{name}/configs/preview:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    post:
      summary: Report which stored records a change of limits would delete, and change nothing.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/LimitChanges"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Deletion"}}}}
        default: {$ref: "#/components/responses/Error"}
  /kafka/topics/{name}/partitions/{partition_id}/records:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
      - {name: partition_id, in: path, required: true, schema: {type: integer}}
    delete:
      summary: Delete the records before an offset, even if consumers have not read them.
      parameters:
        - {name: until, in: query, description: Return only messages appended before this time, schema: {$ref: "#/components/schemas/Time"}}
        - {name: column, in: query, description: "Up to 8 paths, as in `field`, whose values to return in `columns`", schema: {type: array, items: {type: string}}}
        - {name: before, in: query, required: true, description: "An offset, or `end`", schema: {type: string}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/LogStart"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams:
    get:
      summary: List the streams that the user may read.
      parameters:
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Order"}
        - {$ref: "#/components/parameters/Descending"}
        - {$ref: "#/components/parameters/NameFilter"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: A page if the request has `limit` or `cursor`, and otherwise an array of all matching entries
          content:
            application/json:
              schema:
                oneOf:
                  - {type: array, items: {$ref: "#/components/schemas/Stream"}}
                  - allOf: [{$ref: "#/components/schemas/Page"}, {properties: {items: {type: array, items: {$ref: "#/components/schemas/Stream"}}}}]
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Create a stream.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Name"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/StreamDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
    get:
      summary: Get a stream and its topics.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/StreamDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
    put:
      summary: Rename a stream.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/StreamUpdate"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete a stream with all its topics and messages.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/purge:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
    delete:
      summary: Purge a stream, deleting the messages of all its topics. Offsets continue.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
    get:
      summary: List the topics of a stream that the user may read. If the stream does not exist, the list is empty, or 404 with a `cursor`.
      parameters:
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Order"}
        - {$ref: "#/components/parameters/Descending"}
        - {$ref: "#/components/parameters/NameFilter"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: A page if the request has `limit` or `cursor`, and otherwise an array of all matching entries
          content:
            application/json:
              schema:
                oneOf:
                  - {type: array, items: {$ref: "#/components/schemas/Topic"}}
                  - allOf: [{$ref: "#/components/schemas/Page"}, {properties: {items: {type: array, items: {$ref: "#/components/schemas/Topic"}}}}]
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Create a topic. An expiry or size limit of 0 selects the server's default.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewTopic"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/TopicDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: Get a topic and its partitions.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/TopicDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
    put:
      summary: Rename a topic or update its settings. Omitted settings are unchanged.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/TopicUpdate"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete a topic.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/purge:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    delete:
      summary: Purge a topic, deleting its messages. Offsets continue.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/partitions:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: List the partitions of a topic with their offsets, replicas and replica lag.
      parameters:
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Order"}
        - {$ref: "#/components/parameters/Descending"}
      responses:
        "200":
          description: An array of all partitions. With any of these parameters, a page of the partitions as the topic's route describes them
          content:
            application/json:
              schema:
                oneOf:
                  - {type: array, items: {$ref: "#/components/schemas/PartitionState"}}
                  - allOf: [{$ref: "#/components/schemas/Page"}, {properties: {items: {type: array, items: {$ref: "#/components/schemas/Partition"}}}}]
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Add partitions.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/PartitionsCount"}}}}
      responses:
        "200": {description: Success}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete the partitions with the highest ids.
      parameters:
        - {name: partitions_count, in: query, required: true, schema: {type: integer, minimum: 0, maximum: 4294967295}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/partitions/{partition_id}:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: partition_id, in: path, required: true, schema: {type: integer, minimum: 0, maximum: 4294967295}}
    delete:
      summary: Delete the oldest segments of a partition.
      parameters:
        - {name: segments_count, in: query, required: true, schema: {type: integer, minimum: 0, maximum: 4294967295}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/partitions/{partition_id}/primary:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: partition_id, in: path, required: true, schema: {type: integer, minimum: 0, maximum: 4294967295}}
    put:
      summary: Move a partition's primary to a node, which also becomes its preferred primary.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/PrimaryMove"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Primary"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/partitions/{partition_id}/move:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: partition_id, in: path, required: true, schema: {type: integer, minimum: 0, maximum: 4294967295}}
    put:
      summary: Move a partition's replica from one node to another. A refusal is 409 with the reason.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ReplicaMove"}}}}
      responses:
        "202": {description: Started}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Cancel a partition's move.
      responses:
        "202": {description: Accepted}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/placement:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: Get a topic's replication factor and the nodes that hold each partition.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/TopicPlacement"}}}}
        default: {$ref: "#/components/responses/Error"}
  /transactions/init:
    post:
      summary: |
        Take over a transactional id, fence its earlier producers, and get the producer for the first transaction. After the outcome
        `expired`, and only if no other instance can have used the id, pass the old `producer_id` and `epoch`: the request then
        fences nobody, and is refused if the id has another producer.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Transactor"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/TransactionResult"}}}}
        "409": {description: The producer is fenced or there is no memory for another id, content: {application/json: {schema: {$ref: "#/components/schemas/TransactionResult"}}}}
        default: {$ref: "#/components/responses/Error"}
  /acls:
    get:
      summary: List the ACLs that match all given parameters. Requires `read_users` or the cluster's Describe.
      parameters:
        - {name: resource_type, in: query, required: false, schema: {type: string}}
        - {name: pattern_type, in: query, required: false, description: "literal, prefixed, or match for every ACL that covers the name", schema: {type: string}}
        - {name: name, in: query, required: false, schema: {type: string}}
        - {name: principal, in: query, required: false, schema: {type: string}}
        - {name: host, in: query, required: false, schema: {type: string}}
        - {name: operation, in: query, required: false, schema: {type: string}}
        - {name: permission, in: query, required: false, schema: {type: string}}
        - {name: search, in: query, required: false, description: "Text that one of the names contains, in any case", schema: {type: string}}
        - {name: after, in: query, required: false, description: "The previous page's next", schema: {type: string}}
        - {name: limit, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ACLList"}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Add all of the ACLs or none. Those that exist are skipped. Requires `manage_users` or the cluster's Alter.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewACLs"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/CreatedACLs"}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete the ACLs that match all given parameters. Empty and unknown parameters are refused.
      parameters:
        - {name: resource_type, in: query, required: false, schema: {type: string}}
        - {name: pattern_type, in: query, required: false, description: "literal, prefixed, or match for every ACL that covers the name", schema: {type: string}}
        - {name: name, in: query, required: false, schema: {type: string}}
        - {name: principal, in: query, required: false, schema: {type: string}}
        - {name: host, in: query, required: false, schema: {type: string}}
        - {name: operation, in: query, required: false, schema: {type: string}}
        - {name: permission, in: query, required: false, schema: {type: string}}
        - {name: all, in: query, required: false, description: "Required to delete without a filter", schema: {type: boolean}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/DeletedACLs"}}}}
        default: {$ref: "#/components/responses/Error"}
  /acls/check:
    get:
      summary: Report whether a user may perform an operation, and the deciding rule. Neither the user nor the resource has to exist.
      parameters:
        - {name: user, in: query, required: true, description: "A name, without User:", schema: {type: string}}
        - {name: operation, in: query, required: true, schema: {type: string}}
        - {name: resource_type, in: query, required: true, schema: {type: string}}
        - {name: name, in: query, required: false, description: "Optional only for the cluster", schema: {type: string}}
        - {name: host, in: query, required: false, description: "The client's IP address; by default one that no ACL names", schema: {type: string}}
        - {name: member_of, in: query, required: false, description: "A group in the user's token. Repeatable", schema: {type: array, items: {type: string}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/AccessDecision"}}}}
        default: {$ref: "#/components/responses/Error"}
  /allowed-actions:
    post:
      summary: Report which actions the caller's permissions and ACLs allow. It changes nothing, and audits no denial.
      description: >-
        A `create_` action is allowed if it is for some name. No action is allowed on a stream or topic that is missing.
        The request itself can still be denied for its arguments, or by a coordinator's rules on owners.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [checks]
              example: {checks: [{action: produce, stream_id: 0, topic_id: 0}]}
              properties:
                checks:
                  type: array
                  maxItems: 100
                  items:
                    type: object
                    required: [action]
                    properties:
                      action:
                        type: string
                        enum: [read_servers, manage_servers, read_users, manage_users, read_quotas, manage_quotas, manage_mirror,
                          create_stream, rename_stream, purge_stream, delete_stream, create_topic, describe_topic, describe_configs,
                          produce, consume, configure_topic, add_partitions, delete_records, delete_topic, create_group, reset_group,
                          delete_group, reset_consumer, create_kafka_group, reset_kafka_group, delete_kafka_offsets, delete_kafka_group,
                          list_queues, create_queue, configure_queue, reset_queue, delete_queue, cancel_scheduled, abort_transaction]
                      stream_id: {type: integer}
                      topic_id: {type: integer}
                      name: {type: string, description: "Of the group, consumer, queue, mirror or transactional id"}
      responses:
        "200":
          description: One answer for each check
          content:
            application/json:
              schema: {type: object, required: [allowed], properties: {allowed: {type: array, items: {type: boolean}}}}
        default: {$ref: "#/components/responses/Error"}
  /quotas:
    get:
      summary: List the quotas of the entities that have all given names. Requires `read_users` or the cluster's DescribeConfigs.
      parameters:
        - {name: user, in: query, required: false, schema: {type: string}}
        - {name: client_id, in: query, required: false, schema: {type: string}}
        - {name: ip, in: query, required: false, schema: {type: string}}
        - {name: search, in: query, required: false, description: "Text that one of the names contains, in any case", schema: {type: string}}
        - {name: after, in: query, required: false, description: "The previous page's next", schema: {type: string}}
        - {name: limit, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/QuotaList"}}}}
        default: {$ref: "#/components/responses/Error"}
    put:
      summary: Set and remove quotas of one entity, all or none. Requires `manage_users` or the cluster's AlterConfigs.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/QuotaChange"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/UpdatedQuotas"}}}}
        default: {$ref: "#/components/responses/Error"}
  /tier:
    get:
      summary: Get the status of the object store of tiered topics. Requires `read_servers`.
      parameters:
        - {name: unreferenced, in: query, schema: {type: boolean}, description: "List the store, and count the objects that no partition lists"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ObjectStore"}}}}
        default: {$ref: "#/components/responses/Error"}
  /tier/claim:
    post:
      summary: Remove the claims of other clusters from the object store, and replace a lost marker. Requires `manage_servers`.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              example: {allow_empty: false}
              additionalProperties: false
              properties:
                allow_empty: {type: boolean, description: Accept a location without any object of the cluster}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/StoreClaim"}}}}
        default: {$ref: "#/components/responses/Error"}
  /tier/topics:
    get:
      summary: List the tiered topics that the caller may read, without their partitions.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/TieredTopic"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/tier:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: Get the local and remote offsets and sizes of a topic's partitions.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/TieredTopic"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/tier/verify:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    post:
      summary: Verify a partition's objects for a few seconds. Requires `read_servers` and permission to poll the topic.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/TierRange"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/TierVerification"}}}}
        default: {$ref: "#/components/responses/Error"}
  /mirrors:
    get:
      summary: List the mirrors, without partitions. Requires `read_servers` or the cluster's Describe.
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Mirror"}}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: |
        Create a mirror. 424 means that a node cannot read the profile or reach the source. Every change of a mirror requires `manage_servers`
        and `manage_streams`, or the cluster's Alter and Create; with `acls`, also `manage_users`.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/MirrorSettings"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{name}:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    get:
      summary: Get the status of a mirror.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Mirror"}}}}
        default: {$ref: "#/components/responses/Error"}
    put:
      summary: Replace all settings of a mirror.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/MirrorSettings"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete a mirror and keep its topics. Fails with 409 while one of them is not promoted.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{name}/pause:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    post:
      summary: Suspend copying.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{name}/resume:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    post:
      summary: End a pause, and restart stopped topics.
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/MirrorControl"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{name}/promote:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    post:
      summary: Make topics writable once they have all of the source's records. Takes up to 25 s, and may be repeated. A 409 names what blocks it.
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/MirrorControl"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Mirror"}}}}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{name}/failover:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    post:
      summary: Make topics writable without the source. Records that have not been copied are lost.
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/MirrorControl"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Mirror"}}}}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{name}/verify:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}}
    post:
      summary: Compare a bounded range of a partition with the source. Requires `read_servers` and permission to poll the topic.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/MirrorRange"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/MirrorVerification"}}}}
        default: {$ref: "#/components/responses/Error"}
  /transactions:
    get:
      summary: List the open transactions that the caller may use, oldest first, or all transactional ids, by id.
      parameters:
        - {name: state, in: query, required: false, schema: {type: string, enum: [open, all], default: open}}
        - {name: prefix, in: query, required: false, description: Of the transactional ids, schema: {type: string}}
        - {name: after, in: query, required: false, description: The previous page's next, schema: {type: string}}
        - {name: limit, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/TransactionList"}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: |
        Commit sends and consumer offsets, all or none. A producer commits at most once, so the request may be repeated on any node. After a
        504 or a lost response, repeat or resolve it before sending other contents. Unknown fields are refused.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewTransaction"}}}}
      responses:
        "200": {description: Committed, content: {application/json: {schema: {$ref: "#/components/schemas/TransactionResult"}}}}
        "409": {description: Not committed, content: {application/json: {schema: {$ref: "#/components/schemas/TransactionResult"}}}}
        default: {$ref: "#/components/responses/Error"}
  /transactions/resolve:
    post:
      summary: |
        Abort a producer's transaction unless it has committed, and report the outcome. Requires `producer_id` and `epoch`.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Transactor"}}}}
      responses:
        "200": {description: Committed, content: {application/json: {schema: {$ref: "#/components/schemas/TransactionResult"}}}}
        "409": {description: Not committed, content: {application/json: {schema: {$ref: "#/components/schemas/TransactionResult"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/messages:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    post:
      summary: |
        Send messages. With `ack=none` the response is 202 and does not wait for the commit. The send continues if the connection closes,
        and a later failure appears only in the node's log.
        A graceful shutdown waits for such sends. While 1,024 of them are pending on a node, further requests wait.
      parameters:
        - {name: ack, in: query, required: false, schema: {type: string, enum: [replicated, none]}}
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Messages"}}}}
      responses:
        "201": {description: Committed, content: {application/json: {schema: {$ref: "#/components/schemas/Confirmations"}}}}
        "202": {description: Accepted but not yet committed}
        default: {$ref: "#/components/responses/Error"}
    get:
      summary: Poll messages.
      parameters:
        - {name: consumer_id, in: query, required: false, schema: {type: string, default: "1"}}
        - {name: partition_id, in: query, required: false, schema: {type: integer, minimum: 0, maximum: 4294967295}}
        - {name: kind, in: query, required: false, schema: {type: string}}
        - {name: value, in: query, required: false, schema: {type: integer, minimum: 0}}
        - {name: count, in: query, required: false, schema: {type: integer, minimum: 0, maximum: 4294967295}}
        - {name: auto_commit, in: query, required: false, schema: {type: boolean}}
        - {$ref: "#/components/parameters/Context"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/PolledMessages"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/messages/deferred:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: consumer_id, in: query, required: false, schema: {type: string, default: "1"}}
      - {name: partition_id, in: query, required: false, schema: {type: integer, minimum: 0, maximum: 4294967295}}
      - {name: kind, in: query, required: false, schema: {type: string}}
      - {name: value, in: query, required: false, schema: {type: integer, minimum: 0}}
      - {name: count, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 4294967295, default: 10}}
      - {name: auto_commit, in: query, required: false, description: Must be true in a POST and only there, schema: {type: boolean}}
      - {$ref: "#/components/parameters/Context"}
      - {name: wait_us, in: query, required: false, description: Longest wait, schema: {type: integer, minimum: 0, maximum: 600000000, default: 1000000}}
      - {name: min_count, in: query, required: false, description: Number of messages that ends the wait; at most `count`, schema: {type: integer, minimum: 1, default: 1}}
      - {name: max_bytes, in: query, required: false, description: Size limit in the binary encoding. A larger first message is returned alone, schema: {type: integer, minimum: 344, maximum: 4294967295, default: 1048576}}
      - {name: request_timeout_us, in: query, required: false, description: "The client's timeout: at least 1 s more than a nonzero wait, by default 10 s more", schema: {type: integer, minimum: 1, maximum: 630000000}}
    get:
      summary: Poll messages, and wait for them if there are too few.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/PolledMessages"}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Poll and wait like GET, and commit the offset of the last message.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/PolledMessages"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/messages/search:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: |
        Search a partition without committing an offset. Results are oldest first with `from` or `since`, otherwise newest first. One request
        scans at most 50,000 messages or 64 MiB, for at most one second. If `more` is true, pass `next` as `from` or `before` to continue.
      parameters:
        - {name: partition_id, in: query, required: false, schema: {type: integer, minimum: 0, maximum: 4294967295, default: 0}}
        - {name: from, in: query, required: false, description: Start at this offset, schema: {type: integer, minimum: 0}}
        - {name: since, in: query, required: false, description: Start at this timestamp, schema: {$ref: "#/components/schemas/Time"}}
        - {name: before, in: query, required: false, description: Return only messages before this offset, schema: {type: integer, minimum: 0}}
        - {name: text, in: query, required: false, description: "Text that the record's decoded key or value, or a header's name or value, must contain", schema: {type: string}}
        - {name: hex, in: query, required: false, description: Hex-encoded bytes that the record's key or value or a header must contain, schema: {type: string}}
        - {name: key, in: query, required: false, description: Text that the key or its decoded form must equal, schema: {type: string}}
        - name: also_hex
          in: query
          description: Key, header and text also match as hexadecimal digits. Without the prefix `hex:` or `0x`, this applies only to binary data
          schema: {type: boolean}
        - {name: key_hex, in: query, required: false, description: Hex-encoded bytes that the key must equal, schema: {type: string}}
        - {name: header, in: query, required: false, description: A header as NAME or NAME=VALUE, schema: {type: array, items: {type: string}}}
        - name: field
          in: query
          required: false
          description: A field of the JSON or decoded value as PATH or PATH=VALUE, such as `items[0].sku=tea`. Write a name with a dot as `["a.b"]`
          schema: {type: array, items: {type: string}}
        - {name: count, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 500, default: 50}}
        - {name: preview, in: query, required: false, description: Maximum number of payload bytes returned per message, schema: {type: integer, minimum: 0, default: 1024}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/FoundMessages"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/records:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    post:
      summary: |
        Produce one record as Kafka's consumers are to see it. A record with a key goes to the partition that the topic's producers would
        choose. The status is 422 if that cannot be determined.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewRecord"}}}}
      responses:
        "201": {description: Committed, content: {application/json: {schema: {$ref: "#/components/schemas/ProducedRecord"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/replay:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    post:
      summary: |
        Return the jobs in this dead-letter topic to their queues, as `whippet queue replay` does with its defaults.
        A request ends after about five seconds; repeat it with the returned `end_offsets` until it is complete.
        The status is 409 if the first record cannot be sent.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Replay"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Replayed"}}}}
        default: {$ref: "#/components/responses/Error"}
  /queues:
    get:
      summary: List the queues on all topics that the user may see.
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Queue"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/queues:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: List the queues on a topic.
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Queue"}}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Create a queue, or fail with 409 if it exists. `name` is required.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/QueueSettings"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/queues/{queue}:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: queue, in: path, required: true, schema: {type: string}}
    get:
      summary: Get the settings and the progress of a queue.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Queue"}}}}
        default: {$ref: "#/components/responses/Error"}
    put:
      summary: Create a queue, or change the given configs if it exists.
      parameters:
        - {name: create, in: query, description: Set to false to get 404 for a missing queue, schema: {type: boolean, default: true}}
        - {name: all_topics, in: query, description: Allow a change although other topics share the configs, schema: {type: boolean, default: false}}
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/QueueSettings"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete a queue. The topic keeps its messages.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/queues/{queue}/reset:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: queue, in: path, required: true, schema: {type: string}}
    post:
      summary: Restart a queue at a position, and drop its locks, backoffs and delivery counts. Scheduled and canceled messages stay so.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/QueueReset"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/queues/{queue}/receive:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: queue, in: path, required: true, schema: {type: string}}
    post:
      summary: Apply acknowledgements, and then lock and return messages.
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/Receive"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Deliveries"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/queues/{queue}/acknowledge:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: queue, in: path, required: true, schema: {type: string}}
    post:
      summary: Acknowledge messages. The status is 200 even if some acknowledgements fail, so check `failed`.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Acknowledge"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Deliveries"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/queues/{queue}/scheduled:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: queue, in: path, required: true, schema: {type: string}}
    get:
      summary: List the messages that wait for their `deliver-at` time, in the order of that time. It fails if a partition does not answer.
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
        - {name: after, in: query, description: The `next` of the previous page, schema: {type: string}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ScheduledPage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/queues/{queue}/retry:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: queue, in: path, required: true, schema: {type: string}}
    post:
      summary: Deliver the dead messages of a queue again, or the messages of some of its dead letters.
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/RetryDead"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Resolved"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/queues/{queue}/discard:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: queue, in: path, required: true, schema: {type: string}}
    post:
      summary: Give up the dead messages that a queue keeps because it has no dead-letter topic.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Resolved"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/queues/{queue}/cancel:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: queue, in: path, required: true, schema: {type: string}}
    post:
      summary: Cancel the scheduled message at an offset, or all with a key.
      description: >-
        A message that is unfinished, but due or without a delivery time, gets 409 `not_scheduled`. An offset past the end gets 400.
        A request with an offset is safe to repeat. One with a key also cancels the messages that have been sent since its first attempt;
        if it fails with `transient_not_committed`, it may have canceled some, and the reason names the partitions that did not answer.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/CancelScheduled"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Canceled"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/consumers:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: List the lag of a topic's consumer groups, and of standalone consumers that have committed an offset.
      parameters:
        - {name: include, in: query, description: Also list Kafka consumer groups, schema: {type: string, enum: [kafka_group]}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Reader"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/consumers/reset:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    post:
      summary: Reset the offsets of a consumer, or of a consumer group without active members.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Reset"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ResetPlaces"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/kafka-group:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: name, in: query, required: true, description: The group id, schema: {type: string}}
    get:
      summary: Get the members of a Kafka consumer group, and its offsets and lag on a topic.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/KafkaGroup"}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete the offsets of a Kafka consumer group without members on a topic, and the group unless it has offsets on other topics.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/consumer-offsets:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: Get a consumer's committed offset.
      parameters:
        - {name: consumer_id, in: query, required: false, schema: {type: string, default: "1"}}
        - {name: consumer_kind, in: query, required: false, schema: {$ref: "#/components/schemas/ConsumerKind"}}
        - {name: partition_id, in: query, required: false, schema: {type: integer, minimum: 0, maximum: 4294967295}}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ConsumerOffset"}}}}
        default: {$ref: "#/components/responses/Error"}
    put:
      summary: Commit an offset.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/OffsetUpdate"}}}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/consumer-offsets/{consumer_id}:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: consumer_id, in: path, required: true, schema: {type: string}}
    delete:
      summary: Delete a committed offset.
      parameters:
        - {name: consumer_kind, in: query, required: false, schema: {$ref: "#/components/schemas/ConsumerKind"}}
        - {name: partition_id, in: query, required: true, schema: {type: integer, minimum: 0, maximum: 4294967295}}
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/consumer-groups:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
    get:
      summary: List the consumer groups of a topic.
      parameters:
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Order"}
        - {$ref: "#/components/parameters/Descending"}
        - {$ref: "#/components/parameters/NameFilter"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: A page if the request has `limit` or `cursor`, and otherwise an array of all matching entries
          content:
            application/json:
              schema:
                oneOf:
                  - {type: array, items: {$ref: "#/components/schemas/ConsumerGroup"}}
                  - allOf: [{$ref: "#/components/schemas/Page"}, {properties: {items: {type: array, items: {$ref: "#/components/schemas/ConsumerGroup"}}}}]
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Create a consumer group.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Name"}}}}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ConsumerGroupDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/consumer-groups/{group_id}/trend:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: group_id, in: path, required: true, schema: {type: string}}
    get:
      summary: Tell whether a consumer group is catching up.
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/GroupTrend"}}}}
        default: {$ref: "#/components/responses/Error"}
  /streams/{stream_id}/topics/{topic_id}/consumer-groups/{group_id}:
    parameters:
      - {name: stream_id, in: path, required: true, schema: {type: string}}
      - {name: topic_id, in: path, required: true, schema: {type: string}}
      - {name: group_id, in: path, required: true, schema: {type: string}}
    get:
      summary: Get a consumer group and its members.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/ConsumerGroupDetails"}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete a consumer group.
      responses:
        "204": {description: Success}
        default: {$ref: "#/components/responses/Error"}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: "A token returned by a login, or a personal access token"}
  parameters:
    Provider: {name: provider, in: path, required: true, description: An id from `GET /sso`, schema: {type: string}}
    Context:
      name: context
      in: query
      description: The `context` of an earlier response, as JSON text. A stale one is refused with 409 and error 87.
      schema: {type: string}
    Limit: {name: limit, in: query, description: The maximum number of entries in the page, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
    Cursor: {name: cursor, in: query, description: The `next` of the previous page. Repeat the other parameters with it., schema: {type: string}}
    Order:
      name: order
      in: query
      description: Sort by id or by creation time. Consumer groups and partitions are always sorted by id.
      schema: {type: string, enum: [id, created], default: id}
    Descending: {name: descending, in: query, schema: {type: boolean, default: false}}
    NameFilter: {name: name, in: query, description: A case-sensitive substring of the names to return, schema: {type: string, minLength: 1, maxLength: 255}}
    Consistency:
      name: consistency
      in: query
      description: With `linearizable`, the metadata leader serves the read and other nodes redirect to it with 307.
      schema: {type: string, enum: [serializable, linearizable], default: serializable}
  responses:
    Error: {description: The request failed, content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}, text/plain: {schema: {type: string}}}}
  schemas:
    Page:
      type: object
      additionalProperties: false
      required: [items]
      properties:
        items: {type: array, items: {}}
        next: {type: string, description: The `cursor` of the next page. The last page has none.}
    ProviderSession: {type: object, required: [session], properties: {session: {type: string}}, example: {session: SESSION}}
    ProviderLogin:
      type: object
      required: [session]
      properties:
        session: {type: string, description: The encrypted refresh token. It can be renewed for 24 hours after the login}
        access_token: {type: string, description: The provider's bearer token}
        expires_in: {type: integer, description: Seconds until the access token expires}
        renewable: {type: boolean, description: Whether the provider has issued a refresh token}
        user_id: {type: integer}
        username: {type: string}
    Time: {type: integer, minimum: 0, description: Microseconds since the Unix epoch}
    Size: {type: string, description: 'Bytes with a unit, such as "1.5 MB"', pattern: '^[0-9]+(\.[0-9]{1,3})? ([KMGTPE]i?)?B$'}
    DurationInput:
      oneOf:
        - {type: integer, minimum: 0, description: Microseconds}
        - {type: string, description: "A duration such as `7d` or `1.5h`, `unlimited`, or `server_default`"}
    SizeInput:
      oneOf:
        - {type: integer, minimum: 0, description: Bytes}
        - {type: string, description: "A size such as `10GB` or `64MiB`, `unlimited`, or `server_default`"}
    Options: {type: object, additionalProperties: {$ref: "#/components/schemas/Option"}}
    Headers:
      description: A list of headers, or the raw bytes if they cannot be decoded as one
      oneOf:
        - {type: array, items: {$ref: "#/components/schemas/Header"}}
        - {type: string, format: byte}
    Error:
      type: object
      additionalProperties: false
      required: [id, code, reason, field]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        code: {type: string}
        reason: {type: string}
        field: {type: string, nullable: true}
    Condition: {type: string, enum: [ok, starting, failed, fenced, suspect, leaderless, lagging, stalled]}
    Readiness:
      type: object
      additionalProperties: false
      required: [ready, metadata, partitions, unfit, first_unfit]
      properties:
        ready: {type: boolean}
        metadata: {$ref: "#/components/schemas/Condition"}
        coordinators: {$ref: "#/components/schemas/Condition"} # only while a coordinator of Kafka groups is unfit
        object_store: {$ref: "#/components/schemas/Condition"} # only while the node has started without access that other nodes have
        disk_full: {type: boolean} # only while it is
        partitions: {type: integer, minimum: 0}
        unfit: {type: integer, minimum: 0}
        first_unfit:
          type: array
          maxItems: 100
          items:
            type: object
            additionalProperties: false
            required: [stream_id, topic_id, partition_id, condition]
            properties:
              stream_id: {type: integer, minimum: 0}
              topic_id: {type: integer, minimum: 0}
              partition_id: {type: integer, minimum: 0}
              condition: {$ref: "#/components/schemas/Condition"}
    Option:
      type: object
      additionalProperties: false
      required: [value, kind, explicit]
      properties:
        value: {type: string}
        kind: {type: string, description: "The type of the value, such as `string`, `bool` or `uint64`."}
        explicit: {type: boolean}
    Identity:
      type: object
      additionalProperties: false
      required: [user_id, access_token]
      properties:
        user_id: {type: integer, minimum: 0, maximum: 4294967295}
        access_token: {$ref: "#/components/schemas/AccessToken"}
    AccessToken:
      type: object
      additionalProperties: false
      required: [token, expiry]
      properties:
        token: {type: string}
        expiry: {type: integer, minimum: 0, description: Seconds since the Unix epoch}
    Stream:
      type: object
      additionalProperties: false
      required: [id, created_at, name, size, messages_count, topics_count, options]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        created_at: {$ref: "#/components/schemas/Time"}
        name: {type: string}
        size: {$ref: "#/components/schemas/Size"}
        messages_count: {type: integer, minimum: 0}
        topics_count: {type: integer, minimum: 0, maximum: 4294967295}
        options: {$ref: "#/components/schemas/Options"}
    StreamDetails:
      type: object
      additionalProperties: false
      required: [id, created_at, name, size, messages_count, topics_count, options, topics]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        created_at: {$ref: "#/components/schemas/Time"}
        name: {type: string}
        size: {$ref: "#/components/schemas/Size"}
        messages_count: {type: integer, minimum: 0}
        topics_count: {type: integer, minimum: 0, maximum: 4294967295}
        options: {$ref: "#/components/schemas/Options"}
        topics: {type: array, items: {$ref: "#/components/schemas/Topic"}}
    Topic:
      type: object
      additionalProperties: false
      required: [id, created_at, name, size, message_expiry, compression_algorithm, max_topic_size, messages_count, partitions_count, options]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        created_at: {$ref: "#/components/schemas/Time"}
        name: {type: string}
        size: {$ref: "#/components/schemas/Size"}
        message_expiry: {type: integer, minimum: 0, description: Microseconds; 2^64-1 means never}
        compression_algorithm: {type: string, enum: [none, gzip]}
        max_topic_size: {type: integer, minimum: 0, description: Bytes; 2^64-1 means unlimited}
        messages_count: {type: integer, minimum: 0}
        partitions_count: {type: integer, minimum: 0, maximum: 4294967295}
        options: {$ref: "#/components/schemas/Options"}
    TopicDetails:
      type: object
      additionalProperties: false
      required: [id, created_at, name, size, message_expiry, compression_algorithm, max_topic_size, messages_count, partitions_count, options, partitions]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        created_at: {$ref: "#/components/schemas/Time"}
        name: {type: string}
        size: {$ref: "#/components/schemas/Size"}
        message_expiry: {type: integer, minimum: 0, description: Microseconds; 2^64-1 means never}
        compression_algorithm: {type: string, enum: [none, gzip]}
        max_topic_size: {type: integer, minimum: 0, description: Bytes; 2^64-1 means unlimited}
        messages_count: {type: integer, minimum: 0}
        partitions_count: {type: integer, minimum: 0, maximum: 4294967295}
        options: {$ref: "#/components/schemas/Options"}
        partitions: {type: array, items: {$ref: "#/components/schemas/Partition"}}
    Partition:
      type: object
      additionalProperties: false
      required: [id, created_at, segments_count, current_offset, size, messages_count, context, members, in_sync_members]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        created_at: {$ref: "#/components/schemas/Time"}
        segments_count: {type: integer, minimum: 0, maximum: 4294967295}
        current_offset: {type: integer, minimum: 0}
        size: {$ref: "#/components/schemas/Size"}
        messages_count: {type: integer, minimum: 0}
        context: {$ref: "#/components/schemas/Context"}
        members: {description: Replica ids of the nodes that store the partition, type: array, items: {type: integer}}
        in_sync_members: {description: The members that are up and not lagging, type: array, items: {type: integer}}
    Context:
      description: Identifies a partition's incarnation. Send it back to have a request refused if the partition has been recreated.
      type: object
      additionalProperties: false
      required: [incarnation, owner_generation, metadata_op]
      properties:
        incarnation: {type: integer, minimum: 0}
        owner_generation: {type: integer, minimum: 0}
        metadata_op: {type: integer, minimum: 0}
    Confirmations:
      type: object
      additionalProperties: false
      required: [confirmations]
      properties:
        confirmations: {type: array, items: {$ref: "#/components/schemas/Confirmation"}}
    Confirmation:
      type: object
      additionalProperties: false
      required: [stream_id, topic_id, partition_id, base_offset]
      properties:
        stream_id: {type: integer, minimum: 0, maximum: 4294967295}
        topic_id: {type: integer, minimum: 0, maximum: 4294967295}
        partition_id: {type: integer, minimum: 0, maximum: 4294967295}
        base_offset: {type: integer, minimum: 0}
    QueueSettings:
      type: object
      example: {name: billing, configs: {share.delivery.count.limit: 3, whippet.backoff.ms: 5s}}
      additionalProperties: false
      properties:
        name: {type: string}
        configs: {type: object, description: "Strings, numbers or booleans; null restores the default", additionalProperties: {nullable: true}}
    QueueReset:
      type: object
      example: {to: earliest}
      additionalProperties: false
      required: [to]
      properties:
        to: {type: string, enum: [earliest, latest, offset, time]}
        value: {type: integer, minimum: 0, description: "The offset, or the time in microseconds since 1970"}
        partition_id: {type: integer, minimum: 0, description: All partitions if absent}
    Queue:
      type: object
      additionalProperties: false
      required: [name, stream_id, topic_id, stream, topic, owner, configs, counts, partitions]
      properties:
        name: {type: string}
        stream_id: {type: integer, minimum: 0}
        topic_id: {type: integer, minimum: 0}
        stream: {type: string}
        topic: {type: string}
        owner: {type: string, nullable: true}
        configs: {type: object, additionalProperties: {type: string}}
        counts: {$ref: "#/components/schemas/QueueCounts"}
        partitions: {type: array, items: {$ref: "#/components/schemas/QueuePartition"}}
    QueuePartition:
      type: object
      additionalProperties: false
      required: [id, start_offset, end_offset, counts, problem]
      properties:
        id: {type: integer, minimum: 0}
        start_offset: {type: integer, minimum: 0, nullable: true, description: The lowest unfinished offset}
        end_offset: {type: integer, minimum: 0, nullable: true}
        counts: {$ref: "#/components/schemas/QueueCounts"}
        problem: {type: string, nullable: true, description: Why messages are held up}
        activity: {$ref: "#/components/schemas/QueueActivity"}
    QueueActivity:
      type: object
      description: Absent if the partition is unavailable
      additionalProperties: false
      required: [idle_ms, next_due_ms, scheduled, blocked, blocked_ms]
      properties:
        idle_ms: {type: integer, minimum: 0, description: For how long no worker has held or awaited a message. 0 if one does}
        next_due_ms: {type: integer, minimum: 0, nullable: true, description: Time until the first of the messages in `delayed` is due}
        scheduled: {type: integer, minimum: 0, description: The messages in `delayed` that wait for their `deliver-at` time}
        blocked: {type: integer, minimum: 0, description: Due messages of an ordered queue that wait for a scheduled one with their key}
        blocked_ms: {type: integer, minimum: 0, nullable: true, description: Time until the last scheduled message that blocks one is due}
    ScheduledPage:
      type: object
      additionalProperties: false
      required: [messages, next]
      properties:
        messages: {type: array, items: {$ref: "#/components/schemas/ScheduledMessage"}}
        next: {type: string, nullable: true, description: The `after` of the next page. Null on the last page}
    ScheduledMessage:
      type: object
      additionalProperties: false
      required: [partition_id, offset, due, key, value, value_size]
      properties:
        partition_id: {type: integer, minimum: 0}
        offset: {type: integer, minimum: 0}
        due: {type: integer, minimum: 0, description: "The delivery time in microseconds since 1970, rounded up to 100 ms"}
        key: {type: string, format: byte, nullable: true, description: The first 1024 bytes of the stored key}
        value: {type: string, format: byte, description: The first 256 bytes of the value}
        value_size: {type: integer, minimum: 0}
    CancelScheduled:
      type: object
      description: Either `partition_id` and `offset`, or `key`
      example: {partition_id: 0, offset: 7}
      additionalProperties: false
      properties:
        partition_id: {type: integer, minimum: 0}
        offset: {type: integer, minimum: 0}
        key: {type: string, format: byte, description: A stored key of 1 to 4096 bytes. All partitions are searched}
    RetryDead:
      type: object
      example: {}
      properties:
        dead_letters:
          type: object
          description: The queue's dead-letter topic, and the partition and offsets of the original messages
          properties:
            topic_id: {type: integer, minimum: 0}
            topic_created_at: {type: integer, minimum: 0}
            partition_id: {type: integer, minimum: 0}
            offsets: {type: array, maxItems: 4096, items: {type: integer, minimum: 0}}
    Resolved:
      type: object
      required: [count]
      properties:
        count: {type: integer, minimum: 0}
    Canceled:
      type: object
      additionalProperties: false
      required: [canceled]
      properties:
        canceled: {type: integer, minimum: 0, description: "0 if the message was finished already, or if no scheduled one has the key"}
    Replay:
      type: object
      example: {dry_run: true}
      additionalProperties: false
      properties:
        dry_run: {type: boolean, default: false, description: "Count the records, and change nothing"}
        end_offsets:
          type: array
          items: {type: integer, minimum: 0}
          description: By partition, the offset before which to stop. By default, the current ends
    Replayed:
      type: object
      additionalProperties: false
      required: [records, topics, end_offsets, warnings, complete]
      properties:
        records: {type: integer, minimum: 0}
        topics: {type: object, additionalProperties: {type: integer, minimum: 0}, description: Records by stream/topic}
        end_offsets: {type: array, items: {type: integer, minimum: 0}}
        warnings: {type: array, items: {type: string}}
        complete: {type: boolean, description: False if the time has run out or there is a problem}
        problem: {type: string, description: Why the next record could not be replayed}
    QueueCounts:
      type: object
      nullable: true
      description: Null if a partition is unavailable
      additionalProperties: false
      required: [backlog, locked, delayed, dead, oldest_age_ms, redelivered, dead_lettered, skipped, trimmed]
      properties:
        backlog: {type: integer, minimum: 0, description: All unfinished offsets}
        locked: {type: integer, minimum: 0}
        delayed: {type: integer, minimum: 0, description: Waiting for a retry or for the time in the header deliver-at}
        dead: {type: integer, minimum: 0, description: Waiting for the dead-letter topic or for a retry by command}
        oldest_age_ms: {type: integer, minimum: 0}
        redelivered: {type: integer, minimum: 0, description: Since the election of the primary}
        dead_lettered: {type: integer, minimum: 0, description: Since the election of the primary}
        skipped: {type: integer, minimum: 0, description: "Finished without an accept or a dead letter, since the election of the primary"}
        trimmed: {type: integer, minimum: 0, description: The skipped messages that were deleted from the topic while unfinished}
    Receive:
      type: object
      example: {count: 10, wait_ms: 5000}
      additionalProperties: false
      properties:
        count: {type: integer, minimum: 1, default: 1}
        wait_ms: {type: integer, minimum: 0, maximum: 30000, default: 0}
        acknowledgements: {type: array, maxItems: 8192, items: {$ref: "#/components/schemas/Acknowledgement"}}
    Acknowledge:
      type: object
      example: {acknowledgements: [{receipt: 0-17-2a-9f3c, action: accept}]}
      additionalProperties: false
      required: [acknowledgements]
      properties:
        acknowledgements: {type: array, maxItems: 8192, items: {$ref: "#/components/schemas/Acknowledgement"}}
    Acknowledgement:
      type: object
      additionalProperties: false
      required: [receipt, action]
      properties:
        receipt: {type: string}
        action: {type: string, enum: [accept, release, reject, renew, return]}
        count: {type: integer, minimum: 1, default: 1, description: Consecutive offsets of the same partition and response}
        delay_ms: {type: integer, minimum: 0, maximum: 86400000, description: "For release, where 0 selects the queue's backoff, or for return"}
        reason: {type: string, description: For release and reject; at most 255 bytes}
    Deliveries:
      type: object
      additionalProperties: false
      required: [lock_duration_ms, failed, messages]
      properties:
        lock_duration_ms: {type: integer, minimum: 0}
        failed: {type: array, items: {$ref: "#/components/schemas/FailedAcknowledgement"}}
        messages: {type: array, items: {$ref: "#/components/schemas/Delivery"}}
    FailedAcknowledgement:
      type: object
      additionalProperties: false
      required: [index, id, code, reason]
      properties:
        index: {type: integer, minimum: 0, description: Position in the request}
        id: {type: integer, minimum: 0, description: Error code; retry after 57 or 58}
        code: {type: string, example: lock_lost}
        reason: {type: string}
    Delivery:
      type: object
      additionalProperties: false
      required: [receipt, partition_id, deliveries, header, payload, user_headers]
      properties:
        receipt: {type: string}
        partition_id: {type: integer, minimum: 0}
        deliveries: {type: integer, minimum: 1}
        record: {$ref: "#/components/schemas/Record"}
        isolate: {type: boolean, description: The message may have crashed earlier workers. Run no other beside it}
        key: {type: string, format: byte}
        header: {$ref: "#/components/schemas/MessageHeader"}
        payload: {type: string, format: byte}
        user_headers: {$ref: "#/components/schemas/Headers"}
    PolledMessages:
      type: object
      additionalProperties: false
      required: [partition_id, current_offset, count, messages, context]
      properties:
        context: {$ref: "#/components/schemas/Context"}
        partition_id: {type: integer, minimum: 0, maximum: 4294967295}
        current_offset: {type: integer, minimum: 0}
        count: {type: integer, minimum: 0, maximum: 4294967295}
        messages: {type: array, items: {$ref: "#/components/schemas/Message"}}
    Message:
      type: object
      additionalProperties: false
      required: [header, payload, user_headers]
      properties:
        header: {$ref: "#/components/schemas/MessageHeader"}
        payload: {type: string, format: byte}
        user_headers: {$ref: "#/components/schemas/Headers"}
    MessageHeader:
      type: object
      additionalProperties: false
      required: [checksum, id, offset, timestamp, origin_timestamp, user_headers_length, payload_length, reserved]
      properties:
        checksum: {type: integer, minimum: 0}
        id: {type: integer, minimum: 0}
        offset: {type: integer, minimum: 0}
        timestamp: {$ref: "#/components/schemas/Time"}
        origin_timestamp: {$ref: "#/components/schemas/Time"}
        user_headers_length: {type: integer, minimum: 0, maximum: 4294967295}
        payload_length: {type: integer, minimum: 0, maximum: 4294967295}
        reserved: {type: integer, minimum: 0}
    Header:
      type: object
      additionalProperties: false
      required: [key, value]
      properties:
        key: {$ref: "#/components/schemas/HeaderValue"}
        value: {$ref: "#/components/schemas/HeaderValue"}
    HeaderValue:
      type: object
      additionalProperties: false
      required: [kind, value]
      properties:
        kind: {type: string}
        value: {type: string, format: byte}
    ConsumerOffset:
      type: object
      additionalProperties: false
      required: [partition_id, current_offset, stored_offset]
      properties:
        partition_id: {type: integer, minimum: 0, maximum: 4294967295}
        current_offset: {type: integer, minimum: 0}
        stored_offset: {type: integer, minimum: 0}
    ConsumerGroup:
      type: object
      additionalProperties: false
      required: [id, name, partitions_count, members_count]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        name: {type: string}
        partitions_count: {type: integer, minimum: 0, maximum: 4294967295}
        members_count: {type: integer, minimum: 0, maximum: 4294967295}
    ConsumerGroupDetails:
      type: object
      additionalProperties: false
      required: [id, name, partitions_count, members_count, members]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        name: {type: string}
        partitions_count: {type: integer, minimum: 0, maximum: 4294967295}
        members_count: {type: integer, minimum: 0, maximum: 4294967295}
        members: {type: array, items: {$ref: "#/components/schemas/Member"}}
    Member:
      type: object
      additionalProperties: false
      required: [id, partitions_count, partitions]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        partitions_count: {type: integer, minimum: 0, maximum: 4294967295}
        partitions: {type: array, items: {type: integer, minimum: 0, maximum: 4294967295}}
    User:
      type: object
      additionalProperties: false
      required: [id, created_at, status, username, options]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        created_at: {$ref: "#/components/schemas/Time"}
        status: {type: string, enum: [active, inactive]}
        username: {type: string}
        options: {$ref: "#/components/schemas/Options"}
        pin: {type: string}
    Pin:
      type: object
      additionalProperties: false
      required: [pin]
      properties:
        pin: {type: string}
    UserDetails:
      type: object
      additionalProperties: false
      required: [id, created_at, status, username, options, permissions]
      properties:
        id: {type: integer, minimum: 0, maximum: 4294967295}
        created_at: {$ref: "#/components/schemas/Time"}
        status: {type: string, enum: [active, inactive]}
        username: {type: string}
        options: {$ref: "#/components/schemas/Options"}
        permissions: {nullable: true, allOf: [{$ref: "#/components/schemas/Permissions"}]}
        groups: {type: array, items: {type: string}, description: "The groups in the request's token. Only for the caller's own user, and omitted if there are none."}
        groups_unknown: {type: boolean, description: "Present if that token lacks its issuer's `groups_claim`, so that the deny ACLs of all groups apply."}
    Permissions:
      type: object
      additionalProperties: false
      required: [global]
      properties:
        global: {$ref: "#/components/schemas/GlobalPermissions"}
        streams: {nullable: true, allOf: [{type: object, additionalProperties: {$ref: "#/components/schemas/StreamPermissions"}}]}
    GlobalPermissions:
      type: object
      additionalProperties: false
      required: [manage_servers, read_servers, manage_users, read_users, manage_streams, read_streams, manage_topics, read_topics, poll_messages, send_messages]
      properties:
        manage_servers: {type: boolean}
        read_servers: {type: boolean}
        manage_users: {type: boolean}
        read_users: {type: boolean}
        manage_streams: {type: boolean}
        read_streams: {type: boolean}
        manage_topics: {type: boolean}
        read_topics: {type: boolean}
        poll_messages: {type: boolean}
        send_messages: {type: boolean}
    StreamPermissions:
      type: object
      additionalProperties: false
      required: [manage_stream, read_stream, manage_topics, read_topics, poll_messages, send_messages]
      properties:
        manage_stream: {type: boolean}
        read_stream: {type: boolean}
        manage_topics: {type: boolean}
        read_topics: {type: boolean}
        poll_messages: {type: boolean}
        send_messages: {type: boolean}
        topics: {nullable: true, allOf: [{type: object, additionalProperties: {$ref: "#/components/schemas/TopicPermissions"}}]}
    TopicPermissions:
      type: object
      additionalProperties: false
      required: [manage_topic, read_topic, poll_messages, send_messages]
      properties:
        manage_topic: {type: boolean}
        read_topic: {type: boolean}
        poll_messages: {type: boolean}
        send_messages: {type: boolean}
    AccessTokenInfo:
      type: object
      additionalProperties: false
      required: [name, expiry_at]
      properties:
        name: {type: string}
        expiry_at: {nullable: true, allOf: [{$ref: "#/components/schemas/Time"}]}
    RawToken:
      type: object
      additionalProperties: false
      required: [token]
      properties:
        token: {type: string}
    Client:
      type: object
      additionalProperties: false
      required: [client_id, user_id, address, transport, consumer_groups_count]
      properties:
        client_id: {type: integer, minimum: 0, maximum: 4294967295}
        user_id: {type: integer, minimum: 0, maximum: 4294967295, nullable: true}
        address: {type: string}
        transport: {type: string, enum: [TCP, QUIC, HTTP, WebSocket, Kafka, Unknown]}
        consumer_groups_count: {type: integer, minimum: 0, maximum: 4294967295}
    ClientDetails:
      type: object
      additionalProperties: false
      required: [client_id, user_id, address, transport, consumer_groups_count, consumer_groups]
      properties:
        client_id: {type: integer, minimum: 0, maximum: 4294967295}
        user_id: {type: integer, minimum: 0, maximum: 4294967295, nullable: true}
        address: {type: string}
        transport: {type: string, enum: [TCP, QUIC, HTTP, WebSocket, Kafka, Unknown]}
        consumer_groups_count: {type: integer, minimum: 0, maximum: 4294967295}
        consumer_groups: {type: array, items: {$ref: "#/components/schemas/Membership"}}
    Membership:
      type: object
      additionalProperties: false
      required: [stream_id, topic_id, group_id]
      properties:
        stream_id: {type: integer, minimum: 0, maximum: 4294967295}
        topic_id: {type: integer, minimum: 0, maximum: 4294967295}
        group_id: {type: integer, minimum: 0, maximum: 4294967295}
    ClusterMetadata:
      type: object
      additionalProperties: false
      required: [name, nodes]
      properties:
        name: {type: string}
        nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}
        http_scheme: {type: string, enum: [http, https], description: "That of the answering node's own listener, which a proxy may hide."}
    Node:
      type: object
      additionalProperties: false
      required: [replica_id, name, ip, endpoints, role, status]
      properties:
        replica_id: {type: integer, minimum: 0, maximum: 255}
        name: {type: string}
        ip: {type: string}
        endpoints: {$ref: "#/components/schemas/Endpoints"}
        role: {type: string, enum: [leader, follower]}
        status: {type: string, enum: [healthy, starting, stopping, unreachable, maintenance]}
    Endpoints:
      type: object
      additionalProperties: false
      required: [tcp, quic, http, websocket]
      properties:
        tcp: {type: integer, minimum: 0, maximum: 4294967295}
        quic: {type: integer, minimum: 0, maximum: 4294967295}
        http: {type: integer, minimum: 0, maximum: 4294967295}
        websocket: {type: integer, minimum: 0, maximum: 4294967295}
    OptionSpec:
      type: object
      additionalProperties: false
      required: [key, kind, default_value, description, updatable, resettable, secret, read_only, critical]
      properties:
        key: {type: string}
        kind: {type: string}
        default_value: {type: array, items: {type: integer, minimum: 0, maximum: 4294967295}}
        description: {type: string}
        updatable: {type: boolean}
        resettable: {type: boolean}
        secret: {type: boolean}
        read_only: {type: boolean}
        critical: {type: boolean}
    Stats:
      type: object
      additionalProperties: false
      required: [process_id, cpu_usage, total_cpu_usage, memory_usage, total_memory, available_memory, run_time, start_time, read_bytes, written_bytes, messages_size_bytes, streams_count, topics_count, partitions_count, segments_count, messages_count, clients_count, consumer_groups_count, hostname, os_name, os_version, kernel_version, iggy_server_version, iggy_server_semver, cache_metrics, threads_count, free_disk_space, total_disk_space, open_files_count, open_files_limit]
      properties:
        process_id: {type: integer, minimum: 0, maximum: 4294967295}
        cpu_usage: {type: number}
        total_cpu_usage: {type: number}
        memory_usage: {$ref: "#/components/schemas/Size"}
        total_memory: {$ref: "#/components/schemas/Size"}
        available_memory: {$ref: "#/components/schemas/Size"}
        run_time: {type: integer, minimum: 0}
        start_time: {$ref: "#/components/schemas/Time"}
        read_bytes: {$ref: "#/components/schemas/Size"}
        written_bytes: {$ref: "#/components/schemas/Size"}
        messages_size_bytes: {$ref: "#/components/schemas/Size"}
        streams_count: {type: integer, minimum: 0, maximum: 4294967295}
        topics_count: {type: integer, minimum: 0, maximum: 4294967295}
        partitions_count: {type: integer, minimum: 0, maximum: 4294967295}
        segments_count: {type: integer, minimum: 0, maximum: 4294967295}
        messages_count: {type: integer, minimum: 0}
        clients_count: {type: integer, minimum: 0, maximum: 4294967295}
        consumer_groups_count: {type: integer, minimum: 0, maximum: 4294967295}
        hostname: {type: string}
        os_name: {type: string}
        os_version: {type: string}
        kernel_version: {type: string}
        iggy_server_version: {type: string}
        iggy_server_semver: {type: integer, minimum: 0, maximum: 4294967295, nullable: true}
        cache_metrics: {type: object, additionalProperties: {}}
        threads_count: {type: integer, minimum: 0, maximum: 4294967295}
        free_disk_space: {$ref: "#/components/schemas/Size"}
        total_disk_space: {$ref: "#/components/schemas/Size"}
        open_files_count: {type: integer, minimum: 0}
        open_files_limit: {type: integer, minimum: 0}
    Name:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: {type: string}
      example: {name: shop}
    Login:
      type: object
      additionalProperties: false
      required: [username, password]
      properties:
        username: {type: string}
        password: {type: string}
        version: {type: string, nullable: true}
        context: {type: string, nullable: true}
      example: {username: iggy, password: iggy}
    Token:
      type: object
      additionalProperties: false
      required: [token]
      properties:
        token: {type: string}
      example: {token: TOKEN}
    NewUser:
      type: object
      additionalProperties: false
      required: [username, password, status]
      properties:
        username: {type: string}
        password: {type: string, description: "May be empty for an inactive user, which is then external"}
        status: {type: string, enum: [active, inactive]}
        permissions: {nullable: true, allOf: [{$ref: "#/components/schemas/Permissions"}]}
      example: {username: billing, password: change-me, status: active}
    UserUpdate:
      type: object
      additionalProperties: false
      properties:
        username: {type: string, nullable: true}
        status: {type: string, nullable: true}
        options: {type: object, additionalProperties: {type: string}, description: "`link` adds a source of logins and `unlink` removes one: `certificate`, or an issuer's URL."}
        reset: {type: array, items: {type: string}, description: Options that return to their defaults.}
      example: {status: inactive}
    PasswordChange:
      type: object
      additionalProperties: false
      required: [new_password]
      properties:
        current_password: {type: string, description: "Required, except when the root user changes another user's password"}
        new_password: {type: string}
      example: {current_password: change-me, new_password: changed}
    PermissionsUpdate:
      type: object
      additionalProperties: false
      properties:
        permissions: {nullable: true, allOf: [{$ref: "#/components/schemas/Permissions"}]}
      example:
        permissions:
          global: {manage_servers: false, read_servers: false, manage_users: false, read_users: false, manage_streams: false,
            read_streams: true, manage_topics: false, read_topics: true, poll_messages: true, send_messages: true}
    NewAccessToken:
      type: object
      additionalProperties: false
      required: [name, expiry]
      properties:
        name: {type: string}
        expiry: {$ref: "#/components/schemas/DurationInput"}
      example: {name: deploy, expiry: 90d}
    StreamUpdate:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, nullable: true}
        options: {type: object, additionalProperties: {type: string}}
        reset: {type: array, items: {type: string}, description: Options that return to their defaults.}
      example: {name: store}
    NewTopic:
      type: object
      additionalProperties: false
      required: [name, partitions_count]
      description: |
        Every topic option can be given in `options`, and those listed here also at the top level. Omitted ones have the server's defaults.
        `options` also takes Kafka's configs. Those that `/options/topic` does not list are checked first and applied after the rest of
        the request; if that fails, the rest stays in effect.
      properties:
        name: {type: string}
        partitions_count: {type: integer, minimum: 0, maximum: 4294967295}
        compression_algorithm: {type: string, enum: [none, gzip], description: Only a hint for clients. See `compression.type`.}
        compression.type: {type: string, enum: [none, producer, zstd, lz4], description: The codec with which the server compresses plain batches.}
        message_expiry: {$ref: "#/components/schemas/DurationInput"}
        max_topic_size: {$ref: "#/components/schemas/SizeInput"}
        segment_size: {$ref: "#/components/schemas/SizeInput"}
        durability: {type: string, enum: [replicated, persisted], description: Only a minimum. Messages are flushed unless `options` has `write.caching`.}
        consumer_offset_durability: {type: string, enum: [replicated, persisted], description: The same for committed offsets.}
        messages_required_to_save: {type: integer, minimum: 1}
        size_of_messages_required_to_save: {$ref: "#/components/schemas/SizeInput"}
        preallocate_segments: {type: boolean}
        partition_resize_policy: {type: string, enum: [mutable, fixed], description: "`fixed` forbids adding and deleting partitions."}
        options: {$ref: "#/components/schemas/TopicOptionsInput"}
      example: {name: orders, partitions_count: 3, message_expiry: 7d, max_topic_size: 10GB, durability: persisted}
    TopicUpdate:
      type: object
      additionalProperties: false
      description: |
        Omitted and null fields are unchanged. In a body without `name` or with `reset`, every other field must be an updatable option,
        which excludes `compression_algorithm` and `options`.
      properties:
        name: {type: string, nullable: true}
        reset: {type: array, items: {type: string}, description: Options that return to their defaults.}
        compression_algorithm: {type: string, nullable: true}
        message_expiry: {nullable: true, allOf: [{$ref: "#/components/schemas/DurationInput"}]}
        max_topic_size: {nullable: true, allOf: [{$ref: "#/components/schemas/SizeInput"}]}
        options: {$ref: "#/components/schemas/TopicOptionsInput"}
      example: {name: orders, message_expiry: 30d}
    TopicOptionsInput:
      type: object
      description: Topic options by key. `GET /options/topic` lists all of them.
      properties:
        compression.type:
          type: string
          enum: [none, producer, zstd, lz4]
          description: The codec with which the server compresses plain batches before replication. `producer` is the same as `none`, the default.
        write.caching:
          type: string
          enum: ["true", "false"]
          description: |
            Acknowledges a send before it is flushed to disk, so a power failure can lose it. The response's header `Iggy-Durability` is then
            `replicated-memory` instead of `persisted`.
      additionalProperties: {type: string}
    PartitionsCount:
      type: object
      additionalProperties: false
      required: [partitions_count]
      properties:
        partitions_count: {type: integer, minimum: 0, maximum: 4294967295}
      example: {partitions_count: 2}
    Messages:
      type: object
      additionalProperties: false
      required: [partitioning, messages]
      properties:
        partitioning: {$ref: "#/components/schemas/Partitioning"}
        messages: {type: array, items: {$ref: "#/components/schemas/NewMessage"}}
        context: {$ref: "#/components/schemas/Context"}
      example: {partitioning: {kind: balanced, value: ""}, messages: [{payload: aGVsbG8=}]}
    Partitioning:
      type: object
      additionalProperties: false
      required: [kind, value]
      properties:
        kind: {type: string, enum: [balanced, partition_id, messages_key]}
        value: {type: string, format: byte}
        partitioner:
          type: string
          enum: [auto, iggy, murmur2, crc32, fnv1a]
          description: |
            The hash of a `messages_key`. `auto` detects it from the topic's newest keys. The default is `auto` for a request with a
            tombstone, and for one to Kafka's stream in which a message has that `key`. Otherwise it is `iggy`.
    NewMessage:
      type: object
      additionalProperties: false
      properties:
        key: {type: string, format: byte, description: "A key of 1 to 255 bytes to store with the message, as a compacted topic and an ordered queue require"}
        tombstone: {type: boolean, description: "Delete the key from a compacted topic. Every other message needs a payload, which may be empty."}
        id:
          description: |
            An unsigned 128-bit number, bare or as a string, or a UUID (32 hexadecimal digits). A string of decimal digits is always a
            decimal number, so write UUIDs with dashes. If it is omitted or 0, the server generates an id.
        payload: {type: string, format: byte}
        user_headers: {}
    ConsumerKind: {type: string, enum: [consumer, consumer_group, external_group], default: consumer}
    OffsetUpdate:
      type: object
      additionalProperties: false
      required: [partition_id, offset]
      properties:
        consumer_id: {description: Consumer id or name, default: 1}
        consumer_kind: {$ref: "#/components/schemas/ConsumerKind"}
        partition_id: {type: integer, minimum: 0, maximum: 4294967295}
        offset: {type: integer, minimum: 0}
        context: {$ref: "#/components/schemas/Context"}
      example: {consumer_id: 1, partition_id: 0, offset: 41}
    Reference: {description: "An id as a number, or a name as a string", oneOf: [{type: integer, minimum: 0, maximum: 4294967295}, {type: string}]}
    Transactor:
      type: object
      additionalProperties: false
      required: [transactional_id]
      properties:
        transactional_id: {type: string, minLength: 1, maxLength: 255}
        producer_id: {type: integer, minimum: 0}
        epoch: {type: integer, minimum: 0, maximum: 32767}
      example: {transactional_id: billing-1}
    NewTransaction:
      type: object
      additionalProperties: false
      required: [transactional_id, producer_id, epoch]
      properties:
        transactional_id: {type: string, minLength: 1, maxLength: 255}
        producer_id: {type: integer, minimum: 0, description: From the previous response}
        epoch: {type: integer, minimum: 0, maximum: 32767, description: From the previous response}
        sends:
          type: array
          maxItems: 4096
          items:
            type: object
            additionalProperties: false
            required: [stream_id, topic_id, partitioning, messages]
            properties:
              stream_id: {$ref: "#/components/schemas/Reference"}
              topic_id: {$ref: "#/components/schemas/Reference"}
              partitioning: {$ref: "#/components/schemas/Partitioning"}
              messages: {type: array, items: {$ref: "#/components/schemas/NewMessage"}}
        offsets:
          type: array
          maxItems: 4096
          items:
            type: object
            additionalProperties: false
            required: [stream_id, topic_id, consumer_id, partition_id, offset]
            properties:
              stream_id: {$ref: "#/components/schemas/Reference"}
              topic_id: {$ref: "#/components/schemas/Reference"}
              consumer_id: {$ref: "#/components/schemas/Reference"}
              consumer_kind: {$ref: "#/components/schemas/ConsumerKind"}
              partition_id: {type: integer, minimum: 0, maximum: 4294967295}
              offset: {type: integer, minimum: 0, description: Of the last processed message}
              expected_offset: {type: integer, minimum: 0, nullable: true, description: "The committed offset; null or omitted if there is none"}
      example:
        transactional_id: billing-1
        producer_id: 1798431467000000
        epoch: 0
        sends: [{stream_id: shop, topic_id: invoices, partitioning: {kind: balanced, value: ""}, messages: [{payload: aGVsbG8=}]}]
        offsets: [{stream_id: shop, topic_id: orders, consumer_id: billing, partition_id: 0, offset: 41, expected_offset: 40}]
    TransactionResult:
      type: object
      additionalProperties: false
      required: [transactional_id]
      properties:
        outcome:
          type: string
          enum: [committed, aborted, conflict, fenced, expired]
          description: The last two mean that this request has committed nothing, and that the outcome of an earlier one is no longer known.
        duplicate: {type: boolean, description: An earlier request of this producer has committed the transaction}
        transactional_id: {type: string}
        producer_id: {type: integer, minimum: 0, description: For the next transaction}
        epoch: {type: integer, minimum: 0, description: For the next transaction}
        id: {type: integer, description: "As in an Error. After `aborted` with 58, the same contents may be sent with the next producer"}
        code: {type: string}
        reason: {type: string}
    SnapshotRequest:
      type: object
      additionalProperties: false
      required: [compression, snapshot_types]
      properties:
        compression: {type: string, enum: [Stored, Deflated, Bzip2, Zstd, Lzma, Xz], description: Only Stored and Deflated are supported.}
        snapshot_types:
          type: array
          description: "`All` selects every type except `Test`, and cannot be combined with other types."
          items: {type: string, enum: [FilesystemOverview, ProcessList, ResourceUsage, Test, ServerLogs, ServerConfig, All]}
      example: {compression: Deflated, snapshot_types: [All]}
    NodesActivity:
      type: object
      additionalProperties: false
      required: [node, send_bounds, nodes]
      properties:
        node: {type: string, description: The node that served the request}
        send_bounds: {type: array, items: {type: integer}, description: "Upper bounds of the `sends` histogram buckets, in microseconds"}
        nodes: {type: array, items: {$ref: "#/components/schemas/NodeActivity"}}
    NodeActivity:
      type: object
      additionalProperties: false
      required: [name, role, reachable, start_counter, figures]
      properties:
        name: {type: string}
        role: {type: string, enum: [leader, follower], description: Role in the metadata group}
        reachable: {type: boolean}
        start_counter: {type: integer, minimum: 0, description: Number of times the node has started}
        figures: {nullable: true, allOf: [{$ref: "#/components/schemas/NodeFigures"}]}
    NodeFigures:
      type: object
      description: Counters are cumulative since the node started. Sizes are in bytes and times in microseconds.
      additionalProperties: false
      required: [received_messages, received_bytes, delivered_messages, delivered_bytes, sends, cpu_time, memory, disk_free, disk_size, primaries, sessions, disk_full]
      properties:
        received_messages: {type: integer, minimum: 0}
        received_bytes: {type: integer, minimum: 0}
        delivered_messages: {type: integer, minimum: 0}
        delivered_bytes: {type: integer, minimum: 0}
        sends: {type: array, items: {type: integer, minimum: 0}, description: "Cumulative histogram of send latency: one count per bound in `send_bounds`, then the total"}
        cpu_time: {type: integer, minimum: 0}
        memory: {type: integer, minimum: 0}
        disk_free: {type: integer, minimum: 0}
        disk_size: {type: integer, minimum: 0}
        primaries: {type: integer, minimum: 0, description: Number of partitions for which the node is primary}
        sessions: {type: integer, minimum: 0}
        disk_full: {type: boolean, description: Sends are being rejected because the disk is full}
    StreamActivity:
      type: object
      additionalProperties: false
      required: [id, name, topics]
      properties:
        pin: {type: string, description: The pin of the id}
        id: {type: integer, minimum: 0}
        name: {type: string}
        topics: {type: array, items: {$ref: "#/components/schemas/TopicActivity"}}
    TopicActivity:
      type: object
      additionalProperties: false
      required: [id, name, kafka_name, primaries, figures]
      properties:
        pin: {type: string, description: The pin of the id}
        kafka_pin: {type: string, description: The pin of the Kafka name}
        policy:
          type: object
          description: Absent if the caller may not describe the topic's configs. It has only the limits that apply
          additionalProperties: false
          required: [replication_factor, cleanup]
          properties:
            replication_factor: {type: integer}
            cleanup: {type: string, description: The config `cleanup.policy`}
            max_age: {type: integer, description: Microseconds}
            max_partition_size: {type: integer, description: Bytes}
            max_topic_size: {type: integer, description: Bytes}
        id: {type: integer, minimum: 0}
        name: {type: string}
        kafka_name: {type: string}
        mirror: {$ref: "#/components/schemas/TopicMirror"}
        primaries: {type: array, items: {type: integer, minimum: -1}, description: "For each partition, the index of its primary in the node list, or -1 if it has none"}
        figures: {nullable: true, description: Null if the caller cannot read the topic, allOf: [{$ref: "#/components/schemas/TopicFigures"}]}
    TopicFigures:
      type: object
      additionalProperties: false
      required: [messages, bytes, appended, groups]
      properties:
        messages: {type: integer, minimum: 0}
        bytes: {type: integer, minimum: 0}
        appended: {type: integer, minimum: 0, description: Total number of messages ever appended}
        groups: {type: array, items: {type: object, additionalProperties: false, required: [name, behind], properties: {name: {type: string}, behind: {type: integer, minimum: 0}}}}
        lag_unknown: {type: boolean, description: Present while Kafka groups may be missing because a coordinator is unreachable}
    ActivityHistory:
      type: object
      description: Samples are ordered from oldest to newest. Times are in microseconds.
      additionalProperties: false
      required: [interval, send_bounds, traffic, lag]
      properties:
        interval: {type: integer, description: Time between two traffic samples}
        send_bounds: {type: array, items: {type: integer}, description: Upper bounds of the `sends` histogram buckets}
        traffic:
          type: array
          description: Empty without the `read_servers` permission
          items:
            type: object
            additionalProperties: false
            required: [age, rates]
            properties:
              age: {type: integer, minimum: 0, description: Time since the sample was taken}
              rates:
                type: object
                nullable: true
                description: Null if unknown, for example across the restart of a node
                additionalProperties: false
                required: [received, delivered, sends]
                properties:
                  received: {type: number, description: Messages per second}
                  delivered: {type: number, description: Messages per second}
                  received_bytes: {type: number, description: Bytes per second}
                  delivered_bytes: {type: number, description: Bytes per second}
                  sends: {type: array, items: {type: integer, minimum: 0}, description: "Cumulative histogram of send latency in the interval: one count per bound, then the total"}
        lag:
          type: array
          description: Total lag of the consumer groups in the topics that the caller can read; empty if there is no such topic
          items:
            type: object
            additionalProperties: false
            required: [age, messages]
            properties:
              age: {type: integer, minimum: 0}
              messages: {type: integer, nullable: true, minimum: 0, description: Null if unknown}
    ConsumerGroupSummary:
      type: object
      additionalProperties: false
      required: [stream_id, stream_name, topic_id, topic_name, id, name, members_count, partitions_count, lag]
      properties:
        kind: {type: string, enum: [kafka_group], description: Absent for an Iggy group}
        stream_id: {type: integer, minimum: 0}
        stream_name: {type: string}
        topic_id: {type: integer, minimum: 0}
        topic_name: {type: string}
        id: {type: integer, minimum: 0}
        name: {type: string}
        members_count: {type: integer, minimum: 0}
        partitions_count: {type: integer, minimum: 0}
        lag: {type: integer, nullable: true, minimum: 0, description: "Lag in messages; null while a partition of the topic has no primary, or if a Kafka group has no committed offset"}
    ScrubStatus:
      type: object
      additionalProperties: false
      required: [nodes]
      properties:
        nodes:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [node, running, rate, verified_bytes, total_bytes, last_completed, repaired, damaged_segments]
            properties:
              node: {type: string}
              error: {type: string, description: Present if the node has not answered}
              running: {type: boolean}
              rate: {type: integer, description: Bytes per second of the running pass}
              verified_bytes: {type: integer}
              total_bytes: {type: integer}
              last_completed: {type: integer, description: Microseconds since 1970; 0 = never}
              repaired: {type: integer, description: Ranges and index files since the node started}
              damaged_segments: {type: integer}
    ObjectStore:
      type: object
      additionalProperties: false
      required: [location, foreign_claims, missing_objects]
      properties:
        location: {type: string, description: "Empty if none is configured"}
        error: {type: string, description: "Why tiering was last refused, or why garbage collection fails"}
        foreign_claims: {type: integer, minimum: 0, description: "No object is deleted while there is one"}
        missing_objects: {type: integer, minimum: 0, description: "Known to be missing, corrupt or archived"}
        unreferenced:
          type: object
          additionalProperties: false
          required: [objects, bytes, partitions]
          description: What garbage collection may delete after a claim
          properties:
            objects: {type: integer, minimum: 0}
            bytes: {type: integer, minimum: 0}
            partitions: {type: integer, minimum: 0}
        last_collection: {type: integer, minimum: 0, description: "Microseconds since 1970; absent until the metadata leader's first"}
    StoreClaim:
      type: object
      additionalProperties: false
      required: [removed_claims]
      properties:
        removed_claims: {type: integer, minimum: 0}
    TieredTopic:
      type: object
      additionalProperties: false
      required: [stream_id, topic_id, stream, topic, kafka_name, enabled, partitions_count, unavailable_partitions, local_bytes, remote_bytes, objects, pending_bytes, pending_age]
      properties:
        stream_id: {type: integer, minimum: 0}
        topic_id: {type: integer, minimum: 0}
        stream: {type: string}
        topic: {type: string}
        kafka_name: {type: string}
        enabled: {type: boolean}
        paused: {type: boolean, description: "Present while `remote.log.copy.disable` stops uploads"}
        partitions_count: {type: integer, minimum: 0}
        unavailable_partitions: {type: integer, minimum: 0, description: "The sums omit these"}
        local_bytes: {type: integer, minimum: 0, description: "Of one replica"}
        remote_bytes: {type: integer, minimum: 0}
        objects: {type: integer, minimum: 0}
        pending_bytes: {type: integer, minimum: 0, description: "Sealed segments that await upload"}
        pending_age: {type: integer, minimum: 0, description: "Microseconds without upload progress"}
        error: {type: string, description: "Why uploads fail; the cause requires `read_servers`"}
        partitions: {type: array, items: {$ref: "#/components/schemas/TieredPartition"}}
    TieredPartition:
      type: object
      description: It has only the id while no primary is reachable.
      additionalProperties: false
      required: [id]
      properties:
        id: {type: integer, minimum: 0}
        start_offset: {type: integer, minimum: 0}
        local_start_offset: {type: integer, minimum: 0, description: "Earlier offsets are only in the object store"}
        uploaded_end_offset: {type: integer, minimum: 0, description: "The first offset that is not in the object store"}
        end_offset: {type: integer, minimum: 0}
        local_bytes: {type: integer, minimum: 0, description: "Of one replica"}
        remote_bytes: {type: integer, minimum: 0}
        objects: {type: integer, minimum: 0}
        pending_bytes: {type: integer, minimum: 0, description: "Sealed segments that await upload"}
        pending_age: {type: integer, minimum: 0, description: "Microseconds without upload progress"}
        error: {type: string, description: "Why uploads fail; the cause requires `read_servers`"}
    TierRange:
      type: object
      example: {partition_id: 0}
      additionalProperties: false
      required: [partition_id]
      properties:
        partition_id: {type: integer, minimum: 0}
        from: {type: integer, minimum: 0, description: "An offset"}
        deep: {type: boolean, description: "Download whole objects instead of their footers"}
    TierVerification:
      type: object
      additionalProperties: false
      required: [objects, bytes, problems]
      properties:
        objects: {type: integer, minimum: 0}
        bytes: {type: integer, minimum: 0}
        problems: {type: array, items: {$ref: "#/components/schemas/ObjectProblem"}}
        next: {type: integer, minimum: 0, description: "The offset to continue from; absent after the last object"}
    ObjectProblem:
      type: object
      additionalProperties: false
      required: [object, start_offset, end_offset, cause]
      properties:
        object: {type: string}
        start_offset: {type: integer, minimum: 0}
        end_offset: {type: integer, minimum: 0, description: "Exclusive"}
        cause: {type: string}
        local: {type: boolean, description: "The segment is still local, and is uploaded again"}
    MirrorSettings:
      type: object
      example: {name: legacy, profile: legacy, bootstrap: ["kafka-1:9092"], topics: "orders|payments", forward: true}
      additionalProperties: false
      required: [profile, bootstrap, topics]
      properties:
        name: {type: string, description: "Required at creation"}
        profile: {type: string, description: "The file PROFILE.toml in mirror.profiles_dir"}
        bootstrap: {type: array, items: {type: string}, description: "The source's Kafka listeners, as host:port"}
        topics: {type: string, description: "An RE2 pattern for whole names, like the next three. An empty one matches nothing"}
        exclude_topics: {type: string}
        groups: {type: string, default: ".*"}
        exclude_groups: {type: string}
        configs: {type: object, additionalProperties: {type: string}, description: "Overrides of topic configs"}
        rate: {type: integer, minimum: 0, description: "Bytes per second and node; 0 is unlimited"}
        forward: {type: boolean}
        acls: {type: boolean}
    MirrorControl:
      type: object
      example: {topics: [orders]}
      additionalProperties: false
      properties:
        topics: {type: array, items: {type: string}, description: "Kafka names. Omit it to select all topics"}
        accept_gaps: {type: boolean, description: "Only for resume"}
        deny_writes: {type: boolean, description: "Only for promote"}
        force: {type: boolean, description: "Only for promote: pass the blockers that say so"}
    Mirror:
      type: object
      additionalProperties: false
      required: [settings, source_cluster, paused, problems, offset_sync_age_ms, topics, groups]
      properties:
        settings: {$ref: "#/components/schemas/MirrorSettings"}
        source_cluster: {type: string}
        paused: {type: boolean}
        problems: {type: array, items: {type: string}}
        offset_sync_age_ms: {type: integer, minimum: 0, nullable: true, description: "Null is unknown, also for lags and end offsets"}
        topics: {type: array, items: {$ref: "#/components/schemas/MirrorTopic"}}
        groups: {type: array, items: {$ref: "#/components/schemas/MirrorGroup"}}
        missing_topics: {type: array, items: {$ref: "#/components/schemas/MirrorMissingTopic"}, description: "Up to 1000 selected topics without a copy"}
        notes: {type: array, items: {type: string}, description: "What may be intended, and blocks nothing"}
    MirrorMissingTopic:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: {type: string}
        reason: {type: string, description: "Absent while the copy is being created"}
    MirrorTopic:
      type: object
      additionalProperties: false
      required: [name, state, synced, lag_offsets, lag_ms, skipped_offsets, stranded_offsets, blockers]
      properties:
        name: {type: string}
        state: {type: string, enum: [mirroring, stopped, promoting, promoted]}
        reason: {type: string, description: "Why it is stopped"}
        synced: {type: integer, minimum: 0, nullable: true, description: "When it last had all records of the source, in microseconds since 1970; null is never"}
        lag_offsets: {type: integer, minimum: 0, nullable: true}
        lag_ms: {type: integer, minimum: 0, nullable: true}
        skipped_offsets: {type: integer, minimum: 0}
        stranded_offsets: {type: integer, minimum: 0}
        blockers: {type: array, items: {type: string}, description: "What prevents its promotion"}
        notes: {type: array, items: {type: string}, description: "How its promotion or failover affects its retention"}
        partitions: {type: array, items: {$ref: "#/components/schemas/MirrorPartition"}}
    MirrorPartition:
      type: object
      additionalProperties: false
      required: [id, end_offset, source_end_offset]
      properties:
        id: {type: integer, minimum: 0}
        end_offset: {type: integer, minimum: 0, nullable: true}
        source_end_offset: {type: integer, minimum: 0, nullable: true}
        problem: {type: string}
    MirrorGroup:
      type: object
      additionalProperties: false
      required: [name, topics, source_members, local, pending]
      properties:
        name: {type: string}
        topics: {type: array, items: {type: string}}
        source_members: {type: integer, minimum: 0}
        local: {type: boolean, description: "It has been used in this cluster, so its offsets are no longer copied"}
        pending: {type: boolean, description: The present metadata leader has not copied its offsets yet}
    MirrorRange:
      type: object
      example: {topic: orders, partition_id: 0, from: 0}
      additionalProperties: false
      required: [topic, partition_id]
      properties:
        topic: {type: string}
        partition_id: {type: integer, minimum: 0}
        from: {type: integer, minimum: 0}
    MirrorVerification:
      type: object
      additionalProperties: false
      required: [from, next, end, records, compacted]
      properties:
        from: {type: integer, minimum: 0}
        next: {type: integer, minimum: 0, description: "Continue here until it reaches end"}
        end: {type: integer, minimum: 0}
        records: {type: integer, minimum: 0, description: "Equal records"}
        compacted: {type: integer, minimum: 0, description: "Records that only one side of a compacted topic still has"}
        difference: {type: string, description: "The difference at offset next"}
    TopicMirror:
      type: object
      additionalProperties: false
      required: [name, state]
      properties:
        name: {type: string}
        state: {type: string, enum: [mirroring, stopped, promoting, promoted]}
    KafkaTopic:
      type: object
      additionalProperties: false
      required: [name, stream_id, stream, topic_id, topic, partitions_count, replication_factor]
      properties:
        name: {type: string, description: "The Kafka name"}
        stream_id: {type: integer, minimum: 0}
        stream: {type: string}
        topic_id: {type: integer, minimum: 0}
        topic: {type: string, description: "The name in the stream"}
        partitions_count: {type: integer, minimum: 0}
        replication_factor: {type: integer, minimum: 0}
        mirror: {$ref: "#/components/schemas/TopicMirror"}
    KafkaTopicDetails:
      type: object
      additionalProperties: false
      required: [name, stream_id, stream, topic_id, topic, partitions_count, replication_factor, id, configs, partitions]
      properties:
        name: {type: string, description: "The Kafka name"}
        stream_id: {type: integer, minimum: 0}
        stream: {type: string}
        topic_id: {type: integer, minimum: 0}
        topic: {type: string, description: "The name in the stream"}
        partitions_count: {type: integer, minimum: 0}
        replication_factor: {type: integer, minimum: 0}
        id: {type: string, description: "Kafka's topic ID"}
        configs: {type: array, items: {$ref: "#/components/schemas/KafkaConfig"}}
        partitions: {type: array, items: {$ref: "#/components/schemas/KafkaPartition"}}
        mirror: {$ref: "#/components/schemas/TopicMirror"}
    KafkaConfig:
      type: object
      additionalProperties: false
      required: [name, value, default, source, effective, type, description]
      properties:
        name: {type: string}
        value: {type: string}
        default: {type: string}
        source: {type: string, enum: [topic, default]}
        effective: {type: boolean, description: "False if the value is stored but has no effect"}
        type: {type: string, enum: [boolean, string, int, long, double, list]}
        description: {type: string}
    KafkaPartition:
      type: object
      additionalProperties: false
      required: [id, leader, replicas, in_sync_replicas, offline_replicas, start_offset, end_offset, bytes]
      properties:
        id: {type: integer, minimum: 0}
        leader: {type: integer, nullable: true, minimum: 0, description: "A broker ID; null if the partition is offline"}
        replicas: {type: array, items: {type: integer, minimum: 0}}
        in_sync_replicas: {type: array, items: {type: integer, minimum: 0}, description: "The replicas on reachable nodes"}
        offline_replicas: {type: array, items: {type: integer, minimum: 0}}
        start_offset: {type: integer, nullable: true, minimum: 0, description: "Null without a leader, or without the permission to poll"}
        end_offset: {type: integer, nullable: true, minimum: 0, description: "Null without a leader, or without the permission to poll"}
        bytes: {type: integer, nullable: true, minimum: 0, description: "Null without a leader, or without the permission to poll"}
        file_bytes: {type: integer, nullable: true, minimum: 0, description: "One replica's segment files, with control records; null if unknown"}
    NewKafkaTopic:
      type: object
      example: {name: orders, partitions_count: 6, configs: {retention.ms: 7d}}
      required: [name]
      properties:
        name: {type: string}
        partitions_count: {type: integer, description: "Absent or -1: `kafka.default_partitions`"}
        replication_factor: {type: integer, description: "Absent or -1: the default"}
        configs: {type: object, additionalProperties: true, description: "Strings, numbers or booleans by config name. Sizes and durations may have units, such as 1GiB or 7d"}
        dry_run: {type: boolean}
    KafkaConfigChanges:
      type: object
      example: {set: {retention.bytes: 1GiB}, delete: [retention.ms]}
      properties:
        set: {type: object, additionalProperties: true, description: "Strings, numbers or booleans by config name. Sizes and durations may have units, such as 1GiB or 7d"}
        delete: {type: array, items: {type: string}, description: "Configs that return to their defaults"}
        dry_run: {type: boolean}
    LimitChanges:
      type: object
      example: {set: {retention.ms: 1d}, options: {max_topic_size: 5GB}}
      properties:
        set: {type: object, additionalProperties: true, description: "As in KafkaConfigChanges"}
        delete: {type: array, items: {type: string}}
        options: {type: object, additionalProperties: true, description: "Topic options, such as max_topic_size"}
        queue: {type: string, description: "The configs belong to this queue on the topic"}
    Deletion:
      type: object
      description: All numbers are 0 if the change lowers no limit.
      additionalProperties: false
      required: [stored_records, records, bytes, later_records, emptied_partitions, unknown_partitions, compacts, summary]
      properties:
        stored_records: {type: integer, minimum: 0}
        records: {type: integer, minimum: 0, description: "Deleted at once"}
        bytes: {type: integer, minimum: 0}
        later_records: {type: integer, minimum: 0, description: "Beyond the limits, but in a segment that is held or not yet due"}
        emptied_partitions: {type: integer, minimum: 0, description: "In which a size limit leaves no record"}
        unknown_partitions: {type: integer, minimum: 0, description: "Which did not report. The other numbers are then lower bounds"}
        compacts: {type: boolean, description: "Compaction begins, or deletes sooner. What it deletes is not counted"}
        summary: {type: string, description: "Empty only if the change is known to delete nothing"}
    LogStart:
      type: object
      additionalProperties: false
      required: [partition_id, start_offset]
      properties:
        partition_id: {type: integer, minimum: 0}
        start_offset: {type: integer, minimum: 0}
    ClusterInfo:
      type: object
      additionalProperties: false
      required: [name, cluster_id, bootstrap_servers, nodes]
      properties:
        name: {type: string}
        cluster_id: {type: string}
        bootstrap_servers: {type: array, items: {type: string}}
        nodes: {type: array, items: {$ref: "#/components/schemas/NodeInfo"}}
    NodeInfo:
      type: object
      additionalProperties: false
      required: [name, broker_id, rack, reachable, controller, address, kafka_address, kafka_listeners]
      properties:
        name: {type: string}
        broker_id: {type: integer, minimum: 0}
        rack: {type: string, description: "The node's zone, or empty"}
        reachable: {type: boolean}
        controller: {type: boolean, description: "Whether it is the metadata leader"}
        address: {type: string, description: "For Iggy's clients over TCP"}
        kafka_address: {type: string, description: "Of the main Kafka listener, or empty"}
        kafka_listeners: {type: array, items: {$ref: "#/components/schemas/KafkaListener"}}
    KafkaListener:
      type: object
      additionalProperties: false
      required: [name, address]
      properties:
        name: {type: string}
        address: {type: string}
    DescribedNode:
      type: object
      additionalProperties: false
      required: [name, broker_id, rack, reachable, controller, address, kafka_address, kafka_listeners, details]
      properties:
        name: {type: string}
        broker_id: {type: integer, minimum: 0}
        rack: {type: string, description: "The node's zone, or empty"}
        reachable: {type: boolean}
        controller: {type: boolean, description: "Whether it is the metadata leader"}
        address: {type: string, description: "For Iggy's clients over TCP"}
        kafka_address: {type: string, description: "Of the main Kafka listener, or empty"}
        kafka_listeners: {type: array, items: {$ref: "#/components/schemas/KafkaListener"}}
        details: {nullable: true, description: Null if the node does not answer, allOf: [{$ref: "#/components/schemas/NodeDetails"}]}
    NodeDetails:
      type: object
      additionalProperties: false
      required: [version, data_dir, disk_size, disk_free, config, topics]
      properties:
        version: {type: string}
        data_dir: {type: string}
        disk_size: {type: integer, minimum: 0}
        disk_free: {type: integer, minimum: 0}
        config: {type: array, items: {$ref: "#/components/schemas/NodeSetting"}}
        topics: {type: array, items: {$ref: "#/components/schemas/TopicUsage"}, description: "Those that the caller may read, largest first"}
    NodeSetting:
      type: object
      additionalProperties: false
      required: [key, value, source]
      properties:
        key: {type: string}
        value: {type: string, description: "Secrets are masked"}
        source: {type: string, description: "default, file, variable or flag"}
    TopicUsage:
      type: object
      additionalProperties: false
      required: [name, stream_id, topic_id, replicas, bytes]
      properties:
        name: {type: string}
        stream_id: {type: integer, minimum: 0}
        topic_id: {type: integer, minimum: 0}
        replicas: {type: integer, minimum: 0}
        bytes: {type: integer, minimum: 0}
    ClusterHealth:
      type: object
      additionalProperties: false
      required: [healthy, controller, nodes_down, nodes_not_ready, partitions_count, offline_count, under_replicated_count, offline, under_replicated, findings, diagnosis]
      properties:
        healthy: {type: boolean}
        controller: {type: string, nullable: true}
        nodes_down: {type: array, items: {type: string}}
        nodes_not_ready: {type: array, items: {$ref: "#/components/schemas/NodeProblem"}}
        partitions_count: {type: integer, minimum: 0, description: The partitions of all topics}
        offline_count: {type: integer, minimum: 0, description: "Includes the coordinators of Kafka's groups, which are listed as the topic __consumer_offsets"}
        under_replicated_count: {type: integer, minimum: 0, description: Includes the coordinators too}
        offline: {type: array, items: {$ref: "#/components/schemas/NamedPartition"}, description: "At most 1,000"}
        under_replicated: {type: array, items: {$ref: "#/components/schemas/NamedPartition"}, description: "At most 1,000"}
        findings: {type: array, items: {$ref: "#/components/schemas/HealthFinding"}, description: "Other problems that need an operator; at most 1,000"}
        diagnosis: {type: array, items: {$ref: "#/components/schemas/Diagnosis"}, description: "All failures, then the warnings"}
    Diagnosis:
      type: object
      additionalProperties: false
      required: [kind, severity, summary, count, affected]
      properties:
        kind: {type: string, description: "A stable name, such as group_stuck. Later releases add kinds"}
        severity: {type: string, enum: [failure, warning], description: "A warning leaves the cluster healthy"}
        summary: {type: string}
        count: {type: integer, minimum: 1}
        affected: {type: array, items: {$ref: "#/components/schemas/Affected"}, description: "The oldest 20 cases"}
    Affected:
      type: object
      additionalProperties: false
      required: [text, next_step, since]
      properties:
        text: {type: string}
        next_step: {type: string, description: "Empty if the text includes the remedy"}
        since: {type: integer, nullable: true, description: "Microseconds since 1970"}
        node: {type: string}
        topic: {type: string, description: "The Kafka name"}
        stream_id: {type: integer, minimum: 0}
        topic_id: {type: integer, minimum: 0}
        partition_id: {type: integer, minimum: 0}
        offset: {type: integer, minimum: 0}
        group: {type: string, description: "A Kafka consumer group"}
        iggy_group: {type: string}
        queue: {type: string}
        mirror: {type: string}
        user: {type: string}
        commands:
          type: array
          description: "The commands in the text and the next step. Some may be alternatives"
          items:
            type: object
            additionalProperties: false
            required: [args, can_lose_records]
            properties:
              args: {type: array, items: {type: string}, description: "The CLI's arguments. A word in capitals is a placeholder"}
              can_lose_records: {type: boolean}
    ClusterEvents:
      type: object
      additionalProperties: false
      required: [node, events]
      properties:
        node: {type: string}
        events:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [time, bad, text]
            properties:
              time: {type: integer, description: "Microseconds since 1970"}
              bad: {type: boolean}
              node: {type: string}
              text: {type: string}
    GroupTrend:
      type: object
      additionalProperties: false
      required: [state, consume_rate, produce_rate, catch_up_seconds, lag]
      properties:
        state: {type: string, enum: [unknown, caught_up, keeping_up, catching_up, falling_behind, stalled], description: "Unknown unless the group has been active for 30 seconds"}
        consume_rate: {type: number, nullable: true, description: "Records per second in the last minute"}
        produce_rate: {type: number, nullable: true}
        catch_up_seconds: {type: integer, nullable: true}
        lag:
          type: array
          description: "Up to ten minutes, oldest first"
          items:
            type: object
            additionalProperties: false
            required: [age, messages]
            properties:
              age: {type: integer, description: Microseconds}
              messages: {type: integer, minimum: 0}
    HealthFinding:
      type: object
      additionalProperties: false
      required: [node, problem]
      properties:
        node: {type: string}
        partition: {$ref: "#/components/schemas/NamedPartition"}
        problem: {type: string, description: "The cause and the remedy"}
    NodeProblem:
      type: object
      additionalProperties: false
      required: [node, reason]
      properties:
        node: {type: string}
        reason: {type: string}
    NamedPartition:
      type: object
      additionalProperties: false
      required: [topic, partition_id]
      properties:
        topic: {type: string, description: "Empty if the caller may not see the topic"}
        partition_id: {type: integer, minimum: 0}
    PartitionState:
      type: object
      description: Offsets and sizes are those of the replica on the node that serves the request, and null if it is not running.
      additionalProperties: false
      required: [id, first_offset, last_offset, start_offset, end_offset, messages, bytes, segments, replicas]
      properties:
        id: {type: integer, minimum: 0}
        first_offset: {type: integer, nullable: true, minimum: 0, description: Offset of the oldest retained message; null in an empty partition}
        last_offset: {type: integer, nullable: true, minimum: 0, description: Offset of the newest message; null in an empty partition}
        start_offset: {type: integer, nullable: true, minimum: 0, description: "The log start, also in an empty partition"}
        end_offset: {type: integer, nullable: true, minimum: 0, description: "The offset of the next message"}
        messages: {type: integer, nullable: true, minimum: 0}
        bytes: {type: integer, nullable: true, minimum: 0}
        segments: {type: integer, nullable: true, minimum: 0}
        gaps:
          type: array
          description: Ranges of offsets that the partition has skipped; absent if there are none
          items:
            type: object
            additionalProperties: false
            required: [start_offset, end_offset]
            properties: {start_offset: {type: integer, minimum: 0}, end_offset: {type: integer, minimum: 0, description: Exclusive}}
        replicas: {type: array, nullable: true, description: Null without the `read_servers` permission, items: {$ref: "#/components/schemas/ReplicaState"}}
    ReplicaState:
      type: object
      additionalProperties: false
      required: [node, primary, reachable, lag]
      properties:
        node: {type: string}
        primary: {type: boolean}
        reachable: {type: boolean}
        lag: {type: integer, nullable: true, minimum: 0, description: Committed log entries that the replica does not have yet; null if the primary does not know}
    NodeNames: {type: array, items: {type: string}}
    Placement:
      type: object
      additionalProperties: false
      required: [nodes, moves, under_replicated]
      properties:
        nodes: {type: array, items: {$ref: "#/components/schemas/NodePlacement"}}
        moves: {type: array, items: {$ref: "#/components/schemas/Move"}}
        under_replicated: {type: integer, minimum: 0, description: Partitions with fewer replicas on reachable nodes than their replication factor}
    NodePlacement:
      type: object
      additionalProperties: false
      required: [name, zone, state, reachable, replicas, obstacle]
      properties:
        name: {type: string}
        zone: {type: string}
        state: {type: string, enum: [joining, active, draining]}
        reachable: {type: boolean}
        replicas: {type: integer, minimum: 0, description: Partition replicas on the node}
        obstacle: {type: string, description: "Why a draining node makes no progress, or empty"}
    Move:
      type: object
      additionalProperties: false
      required: [kind, stream_id, stream, topic_id, topic, partition_id, from, to, step, bytes_left, stalled]
      properties:
        kind: {type: string, enum: [partition, metadata, coordinator]}
        stream_id: {type: integer, minimum: 0, nullable: true}
        stream: {type: string, nullable: true, description: Also null if the caller may not read the topic}
        topic_id: {type: integer, minimum: 0, nullable: true}
        topic: {type: string, nullable: true}
        partition_id: {type: integer, minimum: 0, description: "The partition's id, or the coordinator's number"}
        from: {$ref: "#/components/schemas/NodeNames"}
        to: {$ref: "#/components/schemas/NodeNames"}
        step: {type: string}
        bytes_left: {type: integer, minimum: 0}
        stalled: {type: boolean, description: No progress for a minute}
    TopicPlacement:
      type: object
      additionalProperties: false
      required: [replication_factor, partitions]
      properties:
        replication_factor: {type: integer, minimum: 1}
        partitions:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [id, replicas, adding, removing]
            properties:
              id: {type: integer, minimum: 0}
              replicas: {$ref: "#/components/schemas/NodeNames"}
              adding: {$ref: "#/components/schemas/NodeNames"}
              removing: {$ref: "#/components/schemas/NodeNames"}
    ReplicaMove:
      type: object
      additionalProperties: false
      required: [from, to]
      properties:
        from: {type: string, description: Name of a node that has a replica}
        to: {type: string, description: Name of a node that has none}
      example: {from: node-0, to: node-3}
    NodeRemoval:
      type: object
      additionalProperties: false
      properties:
        dead: {type: boolean, description: The node is down and will not return}
        discard: {type: boolean, description: "With `dead`, partitions whose only replica was on the node start again empty"}
      example: {dead: false}
    PrimaryMove:
      type: object
      additionalProperties: false
      required: [node]
      properties:
        node: {type: string, description: Node name}
      example: {node: node-2}
    Primary:
      type: object
      additionalProperties: false
      required: [node, term]
      properties:
        node: {type: string}
        term: {type: integer, minimum: 0}
    FoundMessages:
      type: object
      additionalProperties: false
      required: [partition_id, epoch, end_offset, scanned, more, next, messages]
      properties:
        partition_id: {type: integer, minimum: 0}
        epoch: {type: integer, minimum: 0, description: "Grows when the partition is recreated"}
        end_offset: {type: integer, minimum: 0, description: Offset of the next message to be appended}
        scanned: {type: integer, minimum: 0, description: Number of messages scanned}
        undecoded: {type: integer, minimum: 1, description: Number of messages that did not match and whose key or value could not be decoded}
        more: {type: boolean}
        next: {type: integer, minimum: 0}
        messages: {type: array, items: {$ref: "#/components/schemas/FoundMessage"}}
    FoundMessage:
      type: object
      additionalProperties: false
      required: [offset, timestamp, origin_timestamp, id, payload_length, payload, user_headers, record]
      properties:
        offset: {type: integer, minimum: 0}
        timestamp: {$ref: "#/components/schemas/Time"}
        origin_timestamp: {$ref: "#/components/schemas/Time"}
        id: {type: string, description: A 128-bit number in decimal}
        payload_length: {type: integer, minimum: 0}
        payload: {type: string, format: byte, description: The first `preview` bytes of the payload}
        key: {type: string, format: byte, description: The key that is stored with the message}
        tombstone: {type: boolean, description: The message deletes its key from a compacted topic}
        user_headers: {$ref: "#/components/schemas/Headers"}
        record: {$ref: "#/components/schemas/Record"}
        columns: {type: array, items: {type: string}, description: "The JSON at each `column`, cut off after 256 bytes; empty if the value lacks it"}
    Record:
      type: object
      description: A message as Kafka's consumers see it. A null key, value or header value differs from an empty one.
      additionalProperties: false
      required: [kafka, timestamp, key, value, headers, header_count]
      properties:
        kafka: {type: boolean, description: The message's payload and user_headers hold the record in an internal form}
        timestamp: {type: integer, description: The producer's timestamp in milliseconds since 1970}
        timestamp_text: {type: string, description: "The timestamp in decimal, if it has more than 53 bits"}
        key: {$ref: "#/components/schemas/RecordField"}
        value: {$ref: "#/components/schemas/RecordField"}
        header_count: {type: integer, minimum: 0, description: Includes the headers that did not fit into `preview`}
        headers:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, value]
            properties:
              name: {type: string}
              kind: {type: string, description: The type of a number or bool from an Iggy producer}
              value: {$ref: "#/components/schemas/RecordField"}
    RecordField:
      type: object
      nullable: true
      additionalProperties: false
      required: [size, format, bytes]
      properties:
        size: {type: integer, minimum: 0}
        format: {type: string, enum: [text, json, bytes, avro, protobuf, json-schema]}
        text: {type: string, description: "Absent for the format bytes. For all formats but text, it is JSON"}
        bytes: {type: string, format: byte, description: The first `preview` bytes as they were sent}
        truncated: {type: boolean}
        schema_id: {type: integer, minimum: 1}
        schema_guid: {type: string}
        error: {type: string, description: Why data with a schema id could not be decoded}
        connect_payload: {type: string, description: "In a search, the beginning of the payload in Kafka Connect's JSON envelope"}
    Subjects:
      type: object
      additionalProperties: false
      required: [configured, subjects]
      properties:
        configured: {type: boolean, description: The node has a schema registry}
        subjects: {type: array, items: {type: string}}
    Subject:
      type: object
      additionalProperties: false
      required: [subject, version, versions, id, type, schema, references]
      properties:
        subject: {type: string}
        version: {type: integer}
        versions: {type: array, items: {type: integer}}
        id: {type: integer}
        type: {type: string, description: "AVRO, PROTOBUF or JSON"}
        schema: {type: string}
        references:
          type: array
          items:
            type: object
            additionalProperties: false
            properties: {name: {type: string}, subject: {type: string}, version: {type: integer}}
    NewRecord:
      type: object
      example: {key: b3JkZXItMQ==, value: e30=, headers: [{name: trace-id, value: YWJj}]}
      required: [value]
      properties:
        key: {type: string, format: byte, nullable: true}
        value: {type: string, format: byte, nullable: true, description: "With a key, null makes a tombstone"}
        headers:
          type: array
          items:
            type: object
            required: [name]
            properties:
              name: {type: string}
              value: {type: string, format: byte, nullable: true}
        partition_id: {type: integer, minimum: 0, description: Excludes `partitioner`}
        partitioner: {type: string, enum: [auto, murmur2, crc32, fnv1a, iggy], default: auto}
    ProducedRecord:
      type: object
      additionalProperties: false
      required: [partition_id, offset]
      properties:
        partition_id: {type: integer, minimum: 0}
        offset: {type: integer, minimum: 0}
        warning: {type: string, description: Present if the partition is a guess}
    Reader:
      type: object
      additionalProperties: false
      required: [kind, id, name, members_count, behind, waiting, partitions]
      properties:
        kind: {type: string, enum: [consumer, consumer_group, kafka_group]}
        id: {type: integer, minimum: 0, description: 0 for a Kafka group}
        name: {type: string, description: Empty for a consumer that has only a numeric id}
        members_count: {type: integer, minimum: 0}
        behind: {type: integer, minimum: 0, description: Lag in messages}
        waiting: {type: integer, minimum: 0, description: Age of the oldest unprocessed message in microseconds}
        lag_unknown: {type: boolean, description: "Present if a Kafka group has no committed offset. behind and waiting are then 0"}
        left: {type: boolean, description: "Present if a Kafka group has members, and none subscribes to the topic. behind and waiting are then 0"}
        partitions: {type: array, items: {$ref: "#/components/schemas/PartitionLag"}}
    TransactionList:
      type: object
      additionalProperties: false
      required: [complete, total, next, transactions]
      properties:
        complete: {type: boolean, description: False if a coordinator is unreachable and its transactions are missing}
        total: {type: integer, minimum: 0, description: On all pages}
        next: {type: string, nullable: true, description: Null on the last page}
        transactions: {type: array, items: {$ref: "#/components/schemas/TransactionSummary"}}
    TransactionSummary:
      type: object
      additionalProperties: false
      required: [transactional_id, state, user, coordinator, producer_id, producer_epoch, number, timeout, started_at, age, partitions_count]
      properties:
        transactional_id: {type: string}
        state: {type: string, enum: [Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort]}
        user: {type: string, nullable: true, description: The owner; null if that user has been deleted}
        coordinator: {type: string, description: The name of the node}
        producer_id: {type: integer, minimum: 0}
        producer_epoch: {type: integer, minimum: 0}
        number: {type: string, description: Identifies the open or last transaction; 0 if none has begun}
        timeout: {type: integer, minimum: 0, description: Microseconds}
        started_at: {type: integer, minimum: 0, nullable: true, description: Microseconds since 1970}
        age: {type: integer, minimum: 0, nullable: true, description: Microseconds; null unless the transaction is open}
        partitions_count: {type: integer, minimum: 0}
    TransactionDetails:
      type: object
      additionalProperties: false
      required: [transactional_id, state, user, coordinator, producer_id, producer_epoch, number, timeout, started_at, age, partitions_count, group_offsets, partitions]
      properties:
        transactional_id: {type: string}
        state: {type: string, enum: [Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort]}
        user: {type: string, nullable: true, description: The owner; null if that user has been deleted}
        coordinator: {type: string, description: The name of the node}
        producer_id: {type: integer, minimum: 0}
        producer_epoch: {type: integer, minimum: 0}
        number: {type: string, description: Identifies the open or last transaction; 0 if none has begun}
        timeout: {type: integer, minimum: 0, description: Microseconds}
        started_at: {type: integer, minimum: 0, nullable: true, description: Microseconds since 1970}
        age: {type: integer, minimum: 0, nullable: true, description: Microseconds; null unless the transaction is open}
        partitions_count: {type: integer, minimum: 0}
        group_offsets: {type: boolean, description: The transaction commits offsets of Kafka groups}
        partitions: {type: array, items: {$ref: "#/components/schemas/TransactionPartition"}, description: Omits deleted partitions and topics on which the caller has no permission}
    TransactionPartition:
      type: object
      additionalProperties: false
      required: [stream_id, stream_name, topic_id, topic_name, kafka_name, partition_id, first_offset, end_offset, blocked_offsets]
      properties:
        stream_id: {type: integer, minimum: 0}
        stream_name: {type: string}
        topic_id: {type: integer, minimum: 0}
        topic_name: {type: string}
        kafka_name: {type: string}
        partition_id: {type: integer, minimum: 0}
        first_offset: {type: integer, minimum: 0, nullable: true, description: Of the transaction's first message; null if it has no uncommitted one here}
        end_offset: {type: integer, minimum: 0, nullable: true, description: Null while the partition is unavailable}
        blocked_offsets: {type: integer, minimum: 0, nullable: true}
    BlockedPartitions:
      type: object
      additionalProperties: false
      required: [unavailable_partitions, total, partitions]
      properties:
        unavailable_partitions: {type: integer, minimum: 0, description: Partitions that could not be checked}
        total: {type: integer, minimum: 0}
        partitions: {type: array, items: {$ref: "#/components/schemas/BlockedPartition"}, description: "At most 1,000, the oldest transaction first"}
    BlockedPartition:
      type: object
      additionalProperties: false
      required: [stream_id, stream_name, topic_id, topic_name, kafka_name, partition_id, first_offset, end_offset, blocked_offsets, transactional_id, coordinator_reachable, producer_id, age]
      properties:
        stream_id: {type: integer, minimum: 0}
        stream_name: {type: string}
        topic_id: {type: integer, minimum: 0}
        topic_name: {type: string}
        kafka_name: {type: string}
        partition_id: {type: integer, minimum: 0}
        first_offset: {type: integer, minimum: 0, nullable: true, description: Of the transaction's first message; null if it has no uncommitted one here}
        end_offset: {type: integer, minimum: 0, nullable: true, description: Null while the partition is unavailable}
        blocked_offsets: {type: integer, minimum: 0, nullable: true}
        transactional_id: {type: string, nullable: true, description: Null if the caller may not use the id or the coordinator does not name it}
        coordinator_reachable: {type: boolean}
        producer_id: {type: integer, minimum: 0}
        age: {type: integer, minimum: 0, description: Of the transaction in microseconds}
    KafkaGroupList:
      type: object
      additionalProperties: false
      required: [complete, groups]
      properties:
        complete: {type: boolean, description: False if a coordinator is unreachable and its groups are missing}
        groups: {type: array, items: {$ref: "#/components/schemas/KafkaGroupSummary"}}
    KafkaGroupSummary:
      type: object
      additionalProperties: false
      required: [name, type, state, protocol_type, assignor, coordinator, members_count, topics, lag]
      properties:
        name: {type: string}
        type: {type: string, enum: [classic, consumer], description: A consumer group uses the protocol of KIP-848}
        state: {type: string, enum: [Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling, Stable]}
        protocol_type: {type: string, description: Empty if the group has never had a member}
        assignor: {type: string, description: "Empty without members, and while a classic group rebalances"}
        coordinator: {type: string, description: The name of the node}
        members_count: {type: integer, minimum: 0}
        topics: {type: array, items: {type: string}, description: Kafka names}
        lag: {type: integer, minimum: 0, nullable: true, description: "In messages, of the partitions with a committed offset; null while one is unavailable, or if none has one"}
    KafkaGroupDetails:
      type: object
      additionalProperties: false
      required: [name, type, state, protocol_type, assignor, coordinator, members_count, topics, lag, members, offsets]
      properties:
        name: {type: string}
        type: {type: string, enum: [classic, consumer], description: A consumer group uses the protocol of KIP-848}
        state: {type: string, enum: [Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling, Stable]}
        protocol_type: {type: string, description: Empty if the group has never had a member}
        assignor: {type: string, description: "Empty without members, and while a classic group rebalances"}
        coordinator: {type: string, description: The name of the node}
        members_count: {type: integer, minimum: 0}
        topics: {type: array, items: {type: string}, description: Kafka names}
        lag: {type: integer, minimum: 0, nullable: true, description: "In messages, of the partitions with a committed offset; null while one is unavailable, or if none has one"}
        members:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [id, type, instance_id, client_id, host, assignment]
            properties:
              id: {type: string}
              type: {type: string, enum: [classic, consumer], description: The member's group.protocol}
              instance_id: {type: string, nullable: true}
              client_id: {type: string}
              host: {type: string}
              assignment: {type: array, items: {$ref: "#/components/schemas/KafkaPartitions"}}
        offsets:
          type: array
          description: The partitions that have a committed offset or are assigned to a member
          items:
            type: object
            additionalProperties: false
            required: [topic, stream_id, topic_id, partition_id, committed_offset, start_offset, end_offset, lag, waiting, member_id]
            properties:
              topic: {type: string}
              stream_id: {type: integer, minimum: 0}
              topic_id: {type: integer, minimum: 0}
              partition_id: {type: integer, minimum: 0}
              committed_offset: {type: integer, minimum: 0, nullable: true, description: The next offset to read; below start_offset if unread records were deleted}
              start_offset: {type: integer, minimum: 0, nullable: true, description: Null while the partition is unavailable}
              end_offset: {type: integer, minimum: 0, nullable: true}
              lag: {type: integer, minimum: 0, nullable: true, description: "Null without a committed offset, and while the partition is unavailable"}
              deleted: {type: integer, minimum: 1, description: Deleted records from the committed offset on; absent if there are none}
              blocked: {type: integer, minimum: 1, description: The part of the lag that waits for an open transaction; absent if there is none}
              left: {type: boolean, description: "Present if the group has members, and none subscribes to the topic. The lag then counts in no total"}
              waiting: {type: integer, minimum: 0, description: Age of the oldest unprocessed message in microseconds}
              member_id: {type: string, nullable: true}
    KafkaPartitions:
      type: object
      required: [topic]
      properties:
        topic: {type: string, description: Its Kafka name}
        partitions: {type: array, items: {type: integer, minimum: 0}, description: "Default: all"}
    KafkaSeek:
      description: |
        A shift that is repeated after an unknown outcome may be applied twice. To avoid that, send it as a dry run, and then send the
        response's `offsets` with `"to": "offsets"`.
      example: {to: shift, value: -100, topics: [{topic: orders}], dry_run: true}
      type: object
      additionalProperties: false
      required: [to]
      properties:
        to: {type: string, enum: [start, end, timestamp, offset, shift, group, offsets]}
        value: {type: integer, description: "Microseconds since 1970 (timestamp), the next offset to read (offset), or a signed number of offsets (shift)"}
        group: {type: string, description: The group whose offsets are copied}
        offsets:
          type: array
          items: {type: object, required: [topic, partition_id, offset], properties: {topic: {type: string}, partition_id: {type: integer, minimum: 0}, offset: {type: integer, minimum: 0}}}
        topics: {type: array, items: {$ref: "#/components/schemas/KafkaPartitions"}, description: "Default: the group's topics, or all that `group` or `offsets` has. An empty list of topics or partitions is refused"}
        dry_run: {type: boolean, description: Only compute the offsets; the group may have members}
    KafkaGroupChange:
      type: object
      additionalProperties: false
      required: [dry_run, members_count, offsets]
      properties:
        dry_run: {type: boolean}
        members_count: {type: integer, minimum: 0}
        offsets:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [topic, partition_id, previous_offset, offset, clamped]
            properties:
              topic: {type: string}
              partition_id: {type: integer, minimum: 0}
              previous_offset: {type: integer, minimum: 0, nullable: true}
              offset: {type: integer, minimum: 0}
              clamped: {type: boolean, description: The target was outside the log}
    Connections:
      type: object
      additionalProperties: false
      required: [unreachable_nodes, connections]
      properties:
        unreachable_nodes: {type: array, items: {type: string}, description: Their connections are missing}
        connections:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [node, id, transport, address, user, client_id, software_name, software_version, groups]
            properties:
              node: {type: string}
              id: {type: integer, minimum: 0, description: Unique within the node}
              transport: {type: string}
              address: {type: string}
              user: {type: string, nullable: true}
              client_id: {type: string, description: The client.id of a Kafka client}
              software_name: {type: string}
              software_version: {type: string}
              groups: {type: array, items: {type: string}}
    KafkaGroup:
      type: object
      description: A Reader with its members. The committed offset of a Kafka group is that of the next message.
      additionalProperties: false
      required: [kind, id, name, members_count, behind, waiting, partitions, state, members]
      properties:
        kind: {type: string, enum: [kafka_group]}
        id: {type: integer, enum: [0]}
        name: {type: string}
        members_count: {type: integer, minimum: 0}
        behind: {type: integer, minimum: 0}
        waiting: {type: integer, minimum: 0}
        lag_unknown: {type: boolean, description: "Present if a Kafka group has no committed offset. behind and waiting are then 0"}
        left: {type: boolean, description: "Present if a Kafka group has members, and none subscribes to the topic. behind and waiting are then 0"}
        partitions: {type: array, items: {$ref: "#/components/schemas/PartitionLag"}}
        state: {type: string, nullable: true, description: "Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling or Stable; null, with no members, if the caller may not use the group"}
        members:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [id, client_id, host, partitions]
            properties:
              id: {type: string}
              client_id: {type: string}
              host: {type: string}
              partitions: {type: array, items: {type: integer, minimum: 0}}
    PartitionLag:
      type: object
      additionalProperties: false
      required: [partition_id, next_offset, end_offset, behind, waiting, stored_offset]
      properties:
        stored_offset: {type: integer, nullable: true, minimum: -1, description: "The committed offset: null if there is none, and -1 after a reset to the first message"}
        partition_id: {type: integer, minimum: 0}
        next_offset: {type: integer, minimum: 0}
        end_offset: {type: integer, minimum: 0}
        behind: {type: integer, minimum: 0, description: The lag in messages. It leaves out gaps in the offsets}
        waiting: {type: integer, minimum: 0}
        lag_unknown: {type: boolean, description: "Present if a Kafka group has no committed offset. next_offset is then end_offset"}
    ACL:
      type: object
      additionalProperties: false
      required: [resource_type, principal, operation, permission]
      properties:
        resource_type: {type: string, description: "TOPIC, GROUP, CLUSTER or TRANSACTIONAL_ID. Requests may use any case"}
        pattern_type: {type: string, default: LITERAL, description: LITERAL or PREFIXED}
        name: {type: string, description: "A Kafka name, a prefix or `*`. Optional for the cluster"}
        principal: {type: string, description: "`User:name` or `User:*`"}
        host: {type: string, default: "*", description: "An IP address, a CIDR range or `*`"}
        operation: {type: string, description: "Kafka's name, such as READ, DESCRIBE_CONFIGS or ALL"}
        permission: {type: string, description: ALLOW or DENY}
    ACLList:
      type: object
      additionalProperties: false
      required: [total, next, acls]
      properties:
        total: {type: integer, minimum: 0, description: On all pages}
        next: {type: string, nullable: true, description: Null on the last page}
        acls: {type: array, items: {$ref: "#/components/schemas/ACL"}}
    NewACLs:
      example: {acls: [{resource_type: topic, name: orders, principal: "User:billing", operation: read, permission: allow}]}
      type: object
      additionalProperties: false
      required: [acls]
      properties:
        acls: {type: array, items: {$ref: "#/components/schemas/ACL"}}
        dry_run: {type: boolean}
        lenient: {type: boolean, description: "Also accept ACLs that can never match, as Kafka does, and leave a mirror's copies to that mirror"}
    CreatedACLs:
      type: object
      additionalProperties: false
      required: [created]
      properties:
        created: {type: integer, minimum: 0}
    DeletedACLs:
      type: object
      additionalProperties: false
      required: [deleted]
      properties:
        deleted: {type: integer, minimum: 0}
    AccessDecision:
      type: object
      additionalProperties: false
      required: [allowed, reason, notes, acl]
      properties:
        allowed: {type: boolean}
        reason: {type: string, description: The deciding ACL or permission}
        notes: {type: array, items: {type: string}}
        acl: {nullable: true, allOf: [{$ref: "#/components/schemas/ACL"}]}
    QuotaPart:
      type: object
      additionalProperties: false
      required: [type]
      properties:
        type: {type: string, enum: [user, client-id, ip]}
        name: {type: string}
        default: {type: boolean, description: "In place of a name: each one without a quota of its own"}
    Quota:
      type: object
      additionalProperties: false
      required: [entity, values]
      properties:
        entity: {type: array, items: {$ref: "#/components/schemas/QuotaPart"}}
        values: {type: object, additionalProperties: {type: number}}
    QuotaList:
      type: object
      additionalProperties: false
      required: [total, next, quotas]
      properties:
        total: {type: integer, minimum: 0, description: On all pages}
        next: {type: string, nullable: true, description: Null on the last page}
        quotas: {type: array, items: {$ref: "#/components/schemas/Quota"}}
    QuotaChange:
      example: {entity: [{type: user, name: billing}], set: {consumer_byte_rate: 10MiB}, delete: [request_percentage]}
      type: object
      additionalProperties: false
      required: [entity]
      properties:
        entity: {type: array, items: {$ref: "#/components/schemas/QuotaPart"}}
        set: {type: object, description: "Byte rates may be text with a unit, such as `10MiB`", additionalProperties: {oneOf: [{type: number}, {type: string}]}}
        delete: {type: array, items: {type: string}}
        dry_run: {type: boolean}
    UpdatedQuotas:
      type: object
      additionalProperties: false
      required: [updated]
      properties:
        updated: {type: boolean, description: False for a dry run}
    Reset:
      type: object
      additionalProperties: false
      required: [kind, id, to]
      properties:
        kind: {type: string, enum: [consumer, consumer_group, kafka_group]}
        id: {description: Id or name; the name of a Kafka group}
        to: {type: string, enum: [first, last, offset, timestamp]}
        value: {type: integer, minimum: 0, description: "The offset, or the timestamp in microseconds since the Unix epoch"}
        partition_id: {type: integer, minimum: 0, description: Omit to reset all partitions}
      example: {kind: consumer_group, id: billing, to: first}
    ResetPlaces:
      type: object
      additionalProperties: false
      required: [partitions]
      properties:
        partitions:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [partition_id, next_offset]
            properties: {partition_id: {type: integer, minimum: 0}, next_offset: {type: integer, minimum: 0}}
