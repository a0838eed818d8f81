"""emit() and emit_message() take JSON and keys as real drivers send them."""

import asyncio
import itertools
import json
import uuid

FUNCTIONS = ("outrider.emit", "outrider.emit_message")
KEY = uuid.UUID("11111111-1111-4111-8111-111111111111")
PAYLOAD, HEADERS = {"total": 1}, {"tenant": "a"}


def through_psycopg(url, function):
    import psycopg
    from psycopg.types.json import Json, Jsonb

    with psycopg.connect(url) as session:
        for key, payload, headers in itertools.product(("7", 7, KEY), (Json, Jsonb), (Json, Jsonb)):
            arguments = ("e", key, payload(PAYLOAD), headers(HEADERS))
            session.execute(f"SELECT {function}(%s, %s, %s, %s)", arguments)
            yield str(key), "a"
        session.execute(f"SELECT {function}(%s, %s, %s, %s)", ("e", 7, Json(PAYLOAD), None))
        yield "7", None


async def through_asyncpg(url, function):
    import asyncpg

    session = await asyncpg.connect(url)
    # It takes each parameter's type from the statement, and an uncast key is text.
    keys = {"$2": "7", "$2::bigint": 7, "$2::uuid": KEY}
    for (place, key), payload in itertools.product(keys.items(), ("$3", "$3::json")):
        statement = f"SELECT {function}($1, {place}, {payload})"
        await session.execute(statement, "e", key, json.dumps(PAYLOAD))
    await session.close()
    return [(str(key), None) for key in keys.values() for _payload in range(2)]


def test_json_and_keys_of_psycopg_and_asyncpg_arrive(starter, consumer):
    starter.init("--with", "emit,messages")
    sent = []
    for function in FUNCTIONS:
        sent += through_psycopg(starter.app_url, function)
        sent += asyncio.run(through_asyncpg(starter.app_url, function))
        starter.as_app(f"SELECT {function}('e'::name, 7, json_build_object('total', 1))")
        sent.append(("7", None))
    starter.start()
    records = consumer.read_until(starter.name, len(sent), 120)
    assert all(json.loads(each.value) == PAYLOAD for each in records)
    arrived = [
        (each.key.decode(), dict(each.headers).get("tenant", b"").decode()) for each in records
    ]
    assert sorted(arrived) == sorted((key, tenant or "") for key, tenant in sent)


def resolutions(starter, documents):
    """{arguments: the function that a call resolves to, or the error}"""
    texts = ["'7'", *(f"'7'::{kind}" for kind in ("text", "varchar", "char(1)"))]
    keys = [*texts, "7", f"'{KEY}'::uuid"]
    calls = [
        f"{event}, {key}, {payload}{headers}"
        for event, key, payload in itertools.product(texts, keys, documents)
        for headers in ["", *(f", {each}" for each in documents), f", headers => {documents[1]}"]
    ]
    return dict(
        starter.sql(
            r"""CREATE OR REPLACE FUNCTION resolved(call text) RETURNS text LANGUAGE plpgsql AS $$
            BEGIN
              EXECUTE 'CREATE OR REPLACE TEMP VIEW probe AS SELECT outrider.emit(' || call || ')';
              RAISE USING MESSAGE = (SELECT refobjid::regprocedure FROM pg_depend JOIN pg_rewrite r
                ON r.oid = objid WHERE ev_class = to_regclass('probe') AND refclassid = 1255);
            EXCEPTION WHEN OTHERS THEN RETURN SQLERRM;
            END $$;
            SELECT call, resolved(call) FROM unnest(%s) call""",
            calls,
        )
    )


def test_an_upgrade_changes_no_call_and_adds_those_with_json(starter, release):
    released = ["NULL", "'{}'::jsonb"]
    # Some databases give no function to PUBLIC.
    starter.sql("ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
    starter.init("--with", "emit,messages", program=release)
    starter.sql(f"GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA outrider TO {starter.app}")
    before = resolutions(starter, released).items()
    before = {call: found for call, found in before if found.startswith("outrider.emit(")}
    admin = ("--dsn", starter.cluster.dsn(starter.database))
    starter.command("init", *admin, "--only", "emit,messages", "--apply")
    after = resolutions(starter, [*released, "'{}'::json"])
    assert before and after.items() >= before.items()
    assert [each for each in after.items() if not each[1].startswith("outrider.emit(")] == []
    for function in FUNCTIONS:
        starter.as_app(f"SELECT {function}('e', 7, json_build_object())")

    starter.command("teardown", *admin, "--tables", "--yes", "--accept-loss")
    assert starter.sql("SELECT FROM pg_proc WHERE proname = 'emit_message'") == []
