"""An application that uses faststream-outbox. See writer.py for the commands that it reads."""

import asyncio
import datetime
import json
import sys

from faststream_outbox import OutboxBroker, make_outbox_table
from sqlalchemy import MetaData, func, select
from sqlalchemy.ext.asyncio import create_async_engine

QUEUE = "orders"
table = make_outbox_table(MetaData())
engine = create_async_engine(sys.argv[1].replace("postgresql:", "postgresql+asyncpg:"))
broker = OutboxBroker(engine, outbox_table=table, logger=None)


@broker.subscriber(QUEUE)
async def send(body: dict):
    """The library deletes the row when this returns."""


async def create():
    async with engine.begin() as connection:
        await connection.run_sync(table.create)


async def write(key, *payloads, **timer):
    async with engine.begin() as connection:
        for payload in payloads:
            await broker.publish(
                json.loads(payload), queue=QUEUE, session=connection, correlation_id=key, **timer
            )


async def schedule(timer, epoch, key, payload):
    due = datetime.datetime.fromtimestamp(int(epoch), datetime.UTC)
    await write(key, payload, activate_at=due, timer_id=timer)


async def poll():
    await broker.start()
    async with engine.connect() as connection:
        while await connection.scalar(select(func.count()).select_from(table)):
            await asyncio.sleep(0.1)
    await broker.stop()


async def main():
    commands = {"create": create, "write": write, "schedule": schedule, "poll": poll}
    while line := await asyncio.to_thread(sys.stdin.readline):
        name, *words = line.split()
        await commands[name](*words)
        print("done", flush=True)


asyncio.run(main())
