"""The real Flyway, Alembic, Knex and TypeORM, used as the guide says."""

import contextlib
import itertools
import re
import textwrap
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.downloads.fetch import jars, node_modules, python_with
from support.rigs.migrated import OWNER, POLLING, guide_block
from support.rigs.recovering import SENDING

pytestmark = pytest.mark.full

ALEMBIC = "alembic==1.20.1\nSQLAlchemy==2.1.10\npsycopg[binary]==3.3.11\n"
KNEX_PROGRAM = """
const knex = require("knex")({{ client: "pg", connection: "postgresql://{address}" }});
knex.migrate.latest().finally(() => knex.destroy());
"""
CONSUME = (
    "INSERT INTO outrider.processed_events (event_id, consumer) VALUES (%s, 'mails')"
    " ON CONFLICT DO NOTHING"
)
SQLALCHEMY_MODEL = """
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from sqlalchemy import BigInteger, Column, Index, Text, create_engine, text
from sqlalchemy.orm import declarative_base

class Outbox(declarative_base()):
    __tablename__ = "outbox"
    number = Column(BigInteger, primary_key=True)
    aggregate_id = Column(Text)
{declared}
with create_engine("postgresql+psycopg://{address}").connect() as connection:
    print(compare_metadata(MigrationContext.configure(connection), Outbox.metadata))
"""
# A decorator is a function of its class, so no compiler is needed.
TYPEORM_MODEL = """
const {{ Column, DataSource, Entity, Index, PrimaryColumn }} = require("typeorm");
class Outbox {{}}
Entity("outbox")(Outbox);
PrimaryColumn("uuid")(Outbox.prototype, "id");
Column("bigint")(Outbox.prototype, "number");
Column("text")(Outbox.prototype, "aggregate_id");
{declared}
new DataSource({{ type: "postgres", url: "postgresql://{address}", entities: [Outbox] }})
  .initialize().then(async (source) => {{
    console.log((await source.driver.createSchemaBuilder().log()).upQueries);
    await source.destroy();
  }});
"""


def address(t):
    return f"127.0.0.1:{t.cluster.port}/{t.dbname}"


def flyway(t, folder, sql, version):
    (folder / f"V{version}__outrider.sql").write_text(sql)
    libraries = jars("flyway", "flyway_pom.xml") / "*"
    program = Path(__file__).with_name("Migrate.java")
    t.tool("java", "-cp", libraries, program, f"jdbc:postgresql://{address(t)}", OWNER, folder)
    history = t.sql("SELECT installed_by, success FROM flyway_schema_history")
    assert history == [(OWNER, True)] * version


def alembic(t, folder, sql, version):
    command = (python_with("alembic", ALEMBIC), "-m", "alembic")
    if version == 1:
        t.tool(*command, "init", "db", cwd=folder)
        settings = folder / "alembic.ini"
        url = f"sqlalchemy.url = postgresql+psycopg://{OWNER}@{address(t)}"
        settings.write_text(re.sub(r"(?m)^sqlalchemy.url = .*", url, settings.read_text()))
    name, before = f"v{version}", f"v{version - 1}" if version > 1 else None
    code = guide_block("Alembic", "python")
    if version > 1:
        # A team may keep escaping the colons, as the guide of an earlier release said.
        code = code.replace(".read_text()", r'.read_text().replace(":", r"\:")')
    (folder / f"db/versions/{name}.sql").write_text(sql)
    (folder / f"db/versions/{name}.py").write_text(
        f"revision, down_revision = {name!r}, {before!r}\n{code}"
    )
    t.tool(*command, "upgrade", "head", cwd=folder)
    assert t.sql("TABLE alembic_version") == [(name,)]


def knex(t, folder, sql, version):
    (folder / "migrations").mkdir(exist_ok=True)
    (folder / f"migrations/{version}_outrider.sql").write_text(sql)
    (folder / f"migrations/{version}_outrider.js").write_text(guide_block("Knex", "js"))
    modules = node_modules("knex", "knex@3.1.0", "pg@8.23.1")
    program = KNEX_PROGRAM.format(address=f"{OWNER}@{address(t)}")
    t.tool("node", "-e", program, cwd=folder, NODE_PATH=str(modules))
    assert t.sql("SELECT count(*) FROM knex_migrations") == [(version,)]


TOOLS = pytest.mark.parametrize("tool", [flyway, alembic, knex])


@contextlib.contextmanager
def busy(t, statement):
    """One session keeps the statement's locks, and another repeats it and fails if it must wait."""
    numbers = itertools.count()
    stop = threading.Event()

    def repeat():
        with contextlib.closing(t.cluster.connect(t.dbname, OWNER)) as connection:
            cursor = connection.cursor()
            cursor.execute("SET lock_timeout = '1s'")
            while not stop.wait(0.05):
                cursor.execute(statement, (str(next(numbers)),))

    holder = t.cluster.connect(t.dbname, OWNER, autocommit=False)
    with contextlib.closing(holder), ThreadPoolExecutor() as pool:
        holder.cursor().execute(statement, ("-1",))
        repeating = pool.submit(repeat)
        try:
            yield numbers
        finally:
            stop.set()
        repeating.result()


@TOOLS
def test_the_second_migration_runs_beside_a_consumer_and_a_writer(team, tmp_path, tool):
    t = team({"outbox": {"messages": {"prefixes": []}}})
    sql = t.migration("--with", "emit,messages,inbox,uuidv7", "--app-role", OWNER)
    tool(t, tmp_path, sql, 1)
    t.complete()
    t.start()
    # The migration fails, and does not hang, if it has to wait for the open transactions.
    t.sql(f"ALTER ROLE {OWNER} IN DATABASE {t.dbname} SET lock_timeout = '1s'")
    with busy(t, CONSUME) as consumed, busy(t, "SELECT outrider.emit('made', 'k', %s)") as written:
        tool(t, tmp_path, textwrap.indent(sql, "    "), 2)
    assert next(consumed) > 0
    count = next(written)
    assert count > 0
    t.expect(list(range(count)))


@TOOLS
def test_one_file_installs_two_databases_that_deliver_and_recover(team, tmp_path_factory, tool):
    first = team(SENDING)
    flags = ("--with", "emit,messages,inbox,uuidv7", "--set", "outbox.messages.prefixes=[]")
    sql = first.migration(*flags)
    for t in (first, team(SENDING, role=first.role)):
        tool(t, tmp_path_factory.mktemp("project"), sql, 1)
        t.complete("--set", "outbox.messages.prefixes=[]")
        t.assert_recovers_a_lost_slot()
        t.migrate("SELECT outrider.emit('made', 'k', '4')")
        t.expect([1, 2, 3, 4])


@TOOLS
def test_patterns_partitions_and_the_view_pass_the_tools_parser(team, tmp_path, tool):
    tables = ["outbox", "tenant_*.outbox", '"ящик :a ? 5% ${x}"']
    t = team({**POLLING, "outbox": {"tables": tables}})
    sql = t.migration("--with", "outbox_table_partitioned,outbox_notify")
    for version in (1, 2):
        tool(t, tmp_path, sql, version)
    assert all("role" in did for did in t.complete())
    t.write(1)
    t.start().expect([1])


def alembic_changes(t, declared):
    declared = textwrap.indent(declared, "    ")
    model = SQLALCHEMY_MODEL.format(declared=declared, address=f"{OWNER}@{address(t)}")
    return t.tool(python_with("alembic", ALEMBIC), "-c", model)


def typeorm_changes(t, declared):
    declared = re.sub(r"@(.*)", r"\1(Outbox);", declared)
    model = TYPEORM_MODEL.format(declared=declared, address=f"{OWNER}@{address(t)}")
    modules = node_modules("typeorm", "typeorm@1.1.4", "pg@8.23.1")
    return t.tool("node", "-e", model, NODE_PATH=str(modules))


@pytest.mark.parametrize(
    ("changes", "language"), [(alembic_changes, "python"), (typeorm_changes, "typescript")]
)
def test_a_generated_migration_keeps_the_indexes_that_the_model_declares(team, changes, language):
    t = team(POLLING)
    t.migrate(t.migration())
    ours = re.compile("outbox_pending|outbox_refused")
    assert len(set(ours.findall(changes(t, "")))) == 2
    assert not ours.search(changes(t, guide_block("Declaring the indexes in a model", language)))
