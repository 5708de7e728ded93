"""Does what it is told with the released Python client, unmodified.

Each line of the standard input is a request, {"id": N, "client": N, "do": "create_topic", "args": {...}}, and gets one line in
return, in any order: {"id": N, "ok": ...} or {"id": N, "error": {"code": N, "text": "..."}}, with "unsupported": true when this
client has no way to do it. A client comes into being with its "connect". The program ends with its input.

Objects have the field names of the JSON interface; payloads and the bytes of headers are base64.
"""

import asyncio
import base64
import datetime
import json
import os
import re
import struct
import sys
from typing import ClassVar

from apache_iggy import (
    AutoLogin,
    BackgroundProducerConfig,
    Consumer,
    DirectProducerConfig,
    GlobalPermissions,
    HeaderKey,
    HeaderValue,
    HttpConfig,
    IggyClient,
    IggyExpiry,
    MaxTopicSize,
    Partitioning,
    Permissions,
    PollingStrategy,
    QuicConfig,
    QuicReconnectionConfig,
    SendMessage,
    StreamPermissions,
    TcpConfig,
    TcpReconnectionConfig,
    TopicPermissions,
    UserStatus,
    WebSocketConfig,
    WebSocketReconnectionConfig,
)

# The client tells errors as texts only. What stands here is enough of each to know its code.
CODES = {
    r"^Invalid command": 3,
    r"^Invalid format": 4,
    r"^Feature is unavailable": 5,
    r"^Invalid identifier": 6,
    r"^Disconnected": 8,
    r"^Resource with key": 20,
    r"^Stale client": 30,
    r"^Unauthenticated": 40,
    r"^Unauthorized": 41,
    r"^Invalid credentials": 42,
    r"^Invalid username": 43,
    r"^Invalid password": 44,
    r"^Invalid user status": 45,
    r"^User already exists": 46,
    r"^Cannot delete user": 48,
    r"^Cannot change permissions": 49,
    r"^Invalid personal access token name": 50,
    r"^Personal access token: .* already exists": 51,
    r"^Invalid personal access token$": 53,
    r"^Request transiently not committed": 57,
    r"^Request transiently not accepted": 58,
    r"^Request already applied": 59,
    r"^Stream with ID: .* was not found": 1009,
    r"^Stream with name: .* already exists": 1012,
    r"^Invalid stream name": 1013,
    r"^Max topic size cannot be lower": 1019,
    r"^Topic with ID: .* was not found": 2010,
    r"^Topic with name: .* already exists": 2013,
    r"^Invalid topic name": 2014,
    r"^Too many partitions": 2015,
    r"^Invalid partitions count": 2019,
    r"^Partition with ID: .* was not found": 3007,
    r"^Consumer offset for consumer .* was not found": 3021,
    r"^Consumer offset limit reached": 3024,
    r"^Invalid messages count": 4009,
    r"^Too big headers payload": 4017,
    r"^Invalid header key": 4018,
    r"^Invalid header value": 4019,
    r"^Too big message payload": 4022,
    r"^Invalid message payload length": 4025,
    r"^Invalid key value length": 4028,
    r"^Unsupported option key": 4041,
    r"^Invalid option value": 4042,
    r"^Options block exceeds": 4043,
    r"^Invalid offset": 4100,
    r"^Consumer group with ID: .* was not found": 5000,
    r"^Consumer group with name: .* already exists": 5004,
    r"^Invalid consumer group name": 5005,
    r"^Consumer group member .* was not found": 5006,
    r"^Consumer group member .* does not own": 5009,
}

FOREVER = 2**64 - 1
SOON = datetime.timedelta(milliseconds=50)

# Kinds of headers with the class of each and the layout of its number.
KINDS = {
    "raw": ("Raw", None),
    "string": ("String", None),
    "bool": ("Bool", "?"),
    "int8": ("Int8", "<b"),
    "int16": ("Int16", "<h"),
    "int32": ("Int32", "<i"),
    "int64": ("Int64", "<q"),
    "int128": ("Int128", None),
    "uint8": ("UnsignedInt8", "<B"),
    "uint16": ("UnsignedInt16", "<H"),
    "uint32": ("UnsignedInt32", "<I"),
    "uint64": ("UnsignedInt64", "<Q"),
    "uint128": ("UnsignedInt128", None),
    "float32": ("Float32", "<f"),
    "float64": ("Float64", "<d"),
}


def field_from(family, field):
    kind, raw = field["kind"], base64.b64decode(field["value"])
    name, layout = KINDS[kind]
    if layout:
        value = struct.unpack(layout, raw)[0]
    elif kind == "string":
        value = raw.decode()
    elif kind == "raw":
        value = raw
    else:
        value = int.from_bytes(raw, "little", signed=kind == "int128")
    return getattr(family, name)(value)


def field_to(family, field):
    for kind, (name, layout) in KINDS.items():
        if isinstance(field, getattr(family, name)):
            value = field.value
            if layout:
                value = struct.pack(layout, value)
            elif kind == "string":
                value = value.encode()
            elif kind != "raw":
                value = value.to_bytes(16, "little", signed=kind == "int128")
            return {"kind": kind, "value": base64.b64encode(value).decode()}
    raise TypeError(f"unknown kind of header: {field!r}")


def message_from(message):
    headers = {field_from(HeaderKey, h["key"]): field_from(HeaderValue, h["value"]) for h in message.get("headers") or []}
    return SendMessage(base64.b64decode(message["payload"]), headers or None, id=int(message.get("id") or 0) or None)


def message_to(message):
    headers = (message.user_headers() or {}).items()
    return {
        "offset": message.offset(),
        "timestamp": message.timestamp(),
        "id": str(message.id()),
        "checksum": str(message.checksum()),
        "payload": base64.b64encode(message.payload()).decode(),
        "headers": [{"key": field_to(HeaderKey, k), "value": field_to(HeaderValue, v)} for k, v in headers],
    }


def partitioning_from(to):
    if to["kind"] == "partition":
        return Partitioning.partition_id(to["id"])
    return Partitioning.messages_key(base64.b64decode(to["value"])) if to["kind"] == "key" else Partitioning.balanced()


def strategy_from(strategy):
    kind = strategy["kind"].capitalize()
    return getattr(PollingStrategy, kind)(*([strategy["value"]] if kind in ("Offset", "Timestamp") else []))


def permissions_from(tree):
    if tree is None:
        return None
    streams = {}
    for stream, flags in (tree.get("streams") or {}).items():
        topics = {int(t): TopicPermissions(**f) for t, f in (flags.pop("topics", None) or {}).items()}
        streams[int(stream)] = StreamPermissions(topics=topics or None, **flags)
    return Permissions(GlobalPermissions(**(tree.get("global") or {})), streams or None)


def flags_of(permissions):
    names = [n for n in dir(permissions) if n.startswith(("manage_", "read_", "poll_", "send_"))]
    return {name: getattr(permissions, name) for name in names}


def permissions_to(permissions):
    if permissions is None:
        return None
    streams = {}
    for stream, flags in (permissions.streams or {}).items():
        streams[stream] = flags_of(flags) | {"topics": {t: flags_of(f) for t, f in (flags.topics or {}).items()}}
    return {"global": flags_of(permissions.global_permissions), "streams": streams}


def pick(thing, *names):
    return {name: getattr(thing, name) for name in names}


def stream_to(stream):
    return pick(stream, "id", "created_at", "name", "size", "messages_count", "topics_count")


def options_to(topic):
    out = {}
    for options, explicit in ((topic.options, True), (topic.derived_options, False)):
        for key, value in options.to_scalar_dict().items():
            out[key] = {"value": str(value).lower() if isinstance(value, bool) else str(value), "explicit": explicit}
    return out


def topic_to(topic):
    out = pick(topic, "id", "created_at", "name", "size", "messages_count", "partitions_count", "compression_algorithm")
    out["options"] = options_to(topic)
    expiry, limit = topic.message_expiry, topic.max_topic_size
    if isinstance(expiry, IggyExpiry.ExpireDuration):
        out["message_expiry"] = expiry.duration // datetime.timedelta(microseconds=1)
    else:
        out["message_expiry"] = FOREVER if isinstance(expiry, IggyExpiry.NeverExpire) else 0
    if isinstance(limit, MaxTopicSize.Custom):
        out["max_topic_size"] = limit.bytes
    else:
        out["max_topic_size"] = FOREVER if isinstance(limit, MaxTopicSize.Unlimited) else 0
    return out


def settings(a):
    """Options of a topic as arguments; an expiry in microseconds is no text that a server reads."""
    options = dict(a.options or {})
    duration = None
    if options.get("message_expiry", "").isdigit():
        duration = IggyExpiry.ExpireDuration(datetime.timedelta(microseconds=int(options.pop("message_expiry"))))
    return {"message_expiry": duration, "options": options or None}


def group_to(group):
    return pick(group, "id", "name", "partitions_count", "members_count")


def user_to(user):
    return {"id": user.id, "username": user.username, "status": "active" if user.status == UserStatus.Active else "inactive"}


def status_from(status):
    return {None: None, "active": UserStatus.Active, "inactive": UserStatus.Inactive}[status]


class Unsupported(Exception):
    """The client has no way to do it."""


class Args(dict):
    """The arguments of a request; what it does not have is None."""

    __getattr__ = dict.get


class Client:
    """The commands."""

    consumer_options: ClassVar[dict] = {"poll_interval": SOON}

    async def connect(self, a):
        if a.token:
            login = AutoLogin.personal_access_token(a.token)
        else:
            login = AutoLogin.username_password(a.username, a.password) if a.username else AutoLogin.disabled()
        if a.encryption_key:
            raise Unsupported("the client does not encrypt payloads")
        tls = {}
        if a.tls:
            tls = {"tls_enabled": True, "tls_domain": "localhost"}
            tls |= {"tls_validate_certificate": False} if a.tls == "any" else {"tls_ca_file": a.tls}
        if a.transport == "tcp":
            again = TcpReconnectionConfig(interval=SOON, reestablish_after=SOON)
            config = TcpConfig(server_address=a.address, auto_login=login, reconnection=again, **tls)
        elif a.transport == "websocket":
            again = WebSocketReconnectionConfig(interval=SOON, reestablish_after=SOON)
            config = WebSocketConfig(server_address=a.address, auto_login=login, reconnection=again, **tls)
        elif a.transport == "quic":
            again = QuicReconnectionConfig(interval=SOON, reestablish_after=SOON)
            config = QuicConfig(server_address=a.address, auto_login=login, reconnection=again)
        else:
            config = HttpConfig(api_url=a.address)
        self.iggy = IggyClient(config)
        await self.iggy.connect()
        if a.transport == "http" and a.username:
            await self.iggy.login_user(a.username, a.password)

    async def disconnect(self):
        """The client has no method for it: its session ends now, and its connection with the program."""
        await self.iggy.logout_user()

    async def raw(self, a):
        reply = await self.iggy.send_binary_request(a.code, base64.b64decode(a.payload or ""))
        return base64.b64encode(reply).decode()

    async def ping(self, a):
        await self.iggy.ping()

    async def login_user(self, a):
        await self.iggy.login_user(a.user, a.password)

    async def logout_user(self, a):
        await self.iggy.logout_user()

    async def get_stats(self, a):
        stats = await self.iggy.get_stats()
        return pick(stats, "messages_size_bytes", *(name for name in dir(stats) if name.endswith("_count")))

    async def describe_options(self, a):
        return [pick(spec, "key", "kind", "description") for spec in await self.iggy.describe_options(a.scope)]

    async def create_stream(self, a):
        """The client does not tell what the reply says, here and for topics and groups."""
        await self.iggy.create_stream(a.stream)
        return await self.get_stream(a)

    async def get_stream(self, a):
        details = await self.iggy.get_stream(a.stream)
        return details and stream_to(details) | {"topics": [topic_to(t) for t in details.topics]}

    async def get_streams(self, a):
        return [stream_to(s) for s in await self.iggy.get_streams()]

    async def update_stream(self, a):
        await self.iggy.update_stream(a.stream, a.name, options=a.options)

    async def delete_stream(self, a):
        await self.iggy.delete_stream(a.stream)

    async def purge_stream(self, a):
        await self.iggy.purge_stream(a.stream)

    async def create_topic(self, a):
        await self.iggy.create_topic(a.stream, a.topic, a.count, **settings(a))
        return await self.get_topic(a)

    async def get_topic(self, a):
        details = await self.iggy.get_topic(a.stream, a.topic)
        if details is None:
            return None
        parts = [pick(p, "id", "segments_count", "current_offset", "size", "messages_count") for p in details.partitions]
        return topic_to(details) | {"partitions": parts}

    async def get_topics(self, a):
        return [topic_to(t) for t in await self.iggy.get_topics(a.stream)]

    async def update_topic(self, a):
        await self.iggy.update_topic(a.stream, a.topic, a.name, **settings(a))

    async def delete_topic(self, a):
        await self.iggy.delete_topic(a.stream, a.topic)

    async def purge_topic(self, a):
        await self.iggy.purge_topic(a.stream, a.topic)

    async def create_partitions(self, a):
        await self.iggy.create_partitions(a.stream, a.topic, a.count)

    async def delete_partitions(self, a):
        await self.iggy.delete_partitions(a.stream, a.topic, a.count)

    async def send_messages(self, a):
        messages = [message_from(m) for m in a.messages or []]
        reply = await self.iggy.send_messages(a.stream, a.topic, partitioning_from(a.partitioning), messages)
        return pick(reply.confirmations[0], "partition_id", "base_offset")

    async def produce(self, a):
        """Sends with the client's own producer, in batches of at most a.count messages."""
        if a.background:
            mode = BackgroundProducerConfig(batch_length=a.count, linger_time=SOON, num_shards=4)
        else:
            mode = DirectProducerConfig(batch_length=a.count)
        producer = await self.iggy.producer(a.stream, a.topic, partitioning_from(a.partitioning), mode)
        reply = await producer.send([message_from(m) for m in a.messages])
        await producer.shutdown()
        return [pick(c, "partition_id", "base_offset") for c in reply.confirmations]

    async def consume(self, a):
        """Reads a.count messages with the client's own consumer, as a member of a group."""
        consumer = await self.iggy.consumer_group(
            a.consumer["id"], a.stream, a.topic, polling_strategy=strategy_from(a.strategy), batch_length=100, **self.consumer_options
        )
        got = []
        async for message in consumer.iter_messages():
            got.append(message_to(message))
            if len(got) == a.count:
                return got

    async def poll_messages(self, a):
        """The client does not tell the offset of the partition, nor the partition of an empty poll."""
        group = a.consumer["kind"] == "group"
        got = await self.iggy.poll_messages(
            a.stream,
            a.topic,
            partition_id=None if group else a.partition,
            consumer=(Consumer.Group if group else Consumer.Single)(a.consumer["id"]),
            polling_strategy=strategy_from(a.strategy),
            count=a.count,
            auto_commit=bool(a.auto_commit),
        )
        return {"partition_id": got[0].partition_id() if got else a.partition, "messages": [message_to(m) for m in got]}

    async def create_consumer_group(self, a):
        await self.iggy.create_consumer_group(a.stream, a.topic, a.group)
        return await self.get_consumer_group(a)

    async def get_consumer_group(self, a):
        details = await self.iggy.get_consumer_group(a.stream, a.topic, a.group)
        if details is None:
            return None
        return group_to(details) | {"members": [pick(m, "id", "partitions_count", "partitions") for m in details.members]}

    async def get_consumer_groups(self, a):
        return [group_to(g) for g in await self.iggy.get_consumer_groups(a.stream, a.topic)]

    async def delete_consumer_group(self, a):
        await self.iggy.delete_consumer_group(a.stream, a.topic, a.group)

    async def join_consumer_group(self, a):
        await self.iggy.join_consumer_group(a.stream, a.topic, a.group)

    async def leave_consumer_group(self, a):
        await self.iggy.leave_consumer_group(a.stream, a.topic, a.group)

    async def create_user(self, a):
        made = await self.iggy.create_user(a.user, a.password, status_from(a.status), permissions_from(a.permissions))
        return user_to(made) | {"permissions": permissions_to(made.permissions)}

    async def get_user(self, a):
        details = await self.iggy.get_user(a.user)
        return details and user_to(details) | {"permissions": permissions_to(details.permissions)}

    async def get_users(self, a):
        return [user_to(u) for u in await self.iggy.get_users()]

    async def update_user(self, a):
        await self.iggy.update_user(a.user, username=a.name, status=status_from(a.status), options=a.options)

    async def delete_user(self, a):
        await self.iggy.delete_user(a.user)

    async def update_permissions(self, a):
        await self.iggy.update_permissions(a.user, permissions_from(a.permissions))

    async def change_password(self, a):
        await self.iggy.change_password(a.user, a.password, a.new_password)


def code_of(error):
    if hasattr(error, "code"):  # the client of protocol 0.12
        return error.code
    return next((code for pattern, code in CODES.items() if re.search(pattern, str(error))), 1)


async def answer(kind, clients, request):
    reply = {"id": request["id"]}
    try:
        if request["do"] == "connect":
            clients[request["client"]] = kind()
        elif request["do"] == "disconnect":
            await clients.pop(request["client"]).disconnect()
            return reply | {"ok": None}
        verb = getattr(clients[request["client"]], request["do"], None)
        if verb is None:
            raise Unsupported("the client has no method for it")
        return reply | {"ok": await verb(Args(request.get("args") or {}))}
    except Unsupported as why:
        return reply | {"unsupported": True, "error": {"code": 5, "text": str(why)}}
    except Exception as error:  # the client raises plain RuntimeError, and ValueError for what it does not take
        return reply | {"error": {"code": code_of(error), "text": f"{type(error).__name__}: {error}"}}


async def serve_requests(kind):
    reader = asyncio.StreamReader(limit=2**30)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    clients, running = {}, set()

    async def serve(request):
        print(json.dumps(await answer(kind, clients, request)), flush=True)

    while line := await reader.readline():
        task = asyncio.create_task(serve(json.loads(line)))
        running.add(task)
        task.add_done_callback(running.discard)


def main(kind):
    """Serves the requests with clients of this class."""
    asyncio.run(serve_requests(kind))
    # The released client's native threads outlive the loop and may crash while the interpreter takes itself apart.
    os._exit(0)


if __name__ == "__main__":
    main(Client)
