"""tool.py for Iggy's Python client of protocol 0.12: the commands whose methods differ from those of protocol 0.11."""

from typing import ClassVar

import tool
from apache_iggy import MetadataChangeStart, StreamOptions, TopicOptions
from tool import Args


class Client(tool.Client):
    """The commands."""

    consumer_options: ClassVar[dict] = {}
    purge_stream = purge_topic = None

    async def disconnect(self) -> None:
        await self.iggy.shutdown()

    async def login_with_personal_access_token(self, a: Args) -> None:
        await self.iggy.login_with_personal_access_token(a.token)

    async def get_metadata_changes(self, a: Args) -> bool:
        return (await self.iggy.get_metadata_changes(MetadataChangeStart.Earliest())).has_more

    async def create_stream(self, a: Args) -> dict:
        return tool.stream_to(await self.iggy.create_stream(a.stream, StreamOptions(raw=a.options)))

    async def create_topic(self, a: Args) -> dict:
        settings = tool.settings(a)
        options = TopicOptions(partitions_count=a.count, message_expiry=settings["message_expiry"], raw=settings["options"])
        await self.iggy.create_topic(a.stream, a.topic, options)
        return await self.get_topic(a)

    async def reset_topic_options(self, a: Args) -> None:
        await self.iggy.update_topic(a.stream, a.topic, raw_reset=a.reset)

    async def delete_segments(self, a: Args) -> None:
        await self.iggy.delete_segments(a.stream, a.topic, a.partition, a.count)


if __name__ == "__main__":
    tool.main(Client)
