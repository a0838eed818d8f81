"""A throw-away PostgreSQL cluster on a free loopback port.

PostgreSQL refuses to run as root, so a root caller gets a server under an unprivileged user, in a
directory of that user. wal_level is logical, and output_plugin_libraries is set where the server
knows it (since 15.19 and 18.6; older servers do not start with it). Everything is removed at exit.
"""

import contextlib
import functools
import glob
import os
import pwd
import re
import shutil
import signal
import subprocess
import threading
import time
import unittest
import zlib

import psycopg2
import psycopg2.errors

from support import cleanup
from support.clients.sql_rows import rows_of
from support.downloads import unstable_postgres
from support.process import start_server
from support.servers import newest_postgres
from support.servers.postgres_template import renew_system_identifier
from support.paths import CHECKOUT

START_TIMEOUT_S = 60
_SQL = os.path.join(CHECKOUT, "sql")
_PLUGINS = "pgoutput, test_decoding, wal2json"
# What initdb has made in this process, by (programs, authentication, password).
_templates = {}
_templates_lock = threading.Lock()
# What the programs in a folder have said about themselves, by (folder, question).
_answers = {}
_WRITES_NO_ROWS = re.compile(r"\s*(SELECT|(CREATE|DROP) (DATABASE|ROLE)|ALTER SYSTEM)\b")


def find_binaries(major=None):
    """Directory of the newest server >= 14 (or of the asked major version).

    OUTRIDER_PG_BIN and TEST_POSTGRES override the search.
    """
    if newest_postgres.CHOSEN and major is None:
        return os.path.join(for_the_user(unstable_postgres.home(newest_postgres.CHOSEN)), "bin")
    override = os.environ.get("OUTRIDER_PG_BIN")
    if override and major is None:
        return override
    found = {}
    for path in glob.glob("/usr/lib/postgresql/*/bin"):
        match = re.fullmatch(r".*/(\d+)/bin", path)
        if match and os.path.exists(os.path.join(path, "initdb")):
            found[int(match.group(1))] = path
    wanted = [v for v in found if (v == major if major else v >= 14)]
    if not wanted:
        raise RuntimeError(f"no PostgreSQL server {major or '14 or later'} under "
                           "/usr/lib/postgresql; run ./dev setup test")
    return found[max(wanted)]


def unprivileged_user():
    """The passwd entry the server must run under, or None when the caller is not root."""
    if os.geteuid() != 0:
        return None
    for name in ("postgres", "nobody"):
        try:
            return pwd.getpwnam(name)
        except KeyError:
            continue
    raise RuntimeError("no unprivileged user to run PostgreSQL")


@functools.cache
def for_the_user(home):
    """The folder, or a copy of it where the path to it is closed to the server's user."""
    user = unprivileged_user()
    if user is None:
        return home
    try:
        subprocess.run([os.path.join(home, "bin", "postgres"), "--version"], check=True, cwd="/",
                       capture_output=True, user=user.pw_uid, group=user.pw_gid, extra_groups=[])
        return home
    except (OSError, subprocess.CalledProcessError):
        copy = os.path.join(cleanup.temporary_directory("outrider-pg-bin-",
                                                        (user.pw_uid, user.pw_gid)), "server")
        shutil.copytree(home, copy, symlinks=True)
        return copy


class PostgresCluster:
    """Owns one data directory and one postmaster. Not thread-safe, connections are."""

    def __init__(self, *, fsync=False, auth="trust", password="outrider-test", settings=None,
                 bin_dir=None, major=None, port=None, start=True, dead_letters=True,
                 keeps_templates=False):
        self.keeps_templates = keeps_templates
        self.host = "127.0.0.1"
        self.port = port or cleanup.free_port()
        self.superuser = "postgres"
        self.password = password
        self.auth = auth
        self.bin_dir = bin_dir or find_binaries(major)
        self._user = unprivileged_user()
        owner = self._owner = (self._user.pw_uid, self._user.pw_gid) if self._user else None
        self.directory = cleanup.server_directory("outrider-pg-", owner)
        self.data_dir = os.path.join(self.directory, "data")
        self.log_path = os.path.join(self.directory, "server.log")
        self._process = None
        self._spare = []
        self._cancel_cleanup = cleanup.at_exit(self._destroy)
        self.version = self._server_version()
        self._initdb()
        self.knows_plugin_list = self._knows("output_plugin_libraries")
        self.has_wal2json = os.path.exists(
            os.path.join(os.path.dirname(os.path.realpath(self.bin_dir)), "lib", "wal2json.so"))
        self._write_settings(fsync, settings or {})
        self._dead_letters = dead_letters
        if start:
            self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    # Life of the server -----------------------------------------------------------------------

    def start(self, timeout_s=START_TIMEOUT_S):
        """Start the postmaster and return when it accepts connections."""
        if self.running():
            return self
        self._process = start_server(
            [self._tool("postgres"), "-D", self.data_dir],
            self.log_path, cwd=self.directory, death_signal=signal.SIGQUIT, **self._identity())
        deadline = time.monotonic() + timeout_s * cleanup.TIME_SCALE
        while True:
            try:
                self.connect().close()
                break
            except psycopg2.OperationalError:
                if self._process.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError("PostgreSQL did not start:\n" + self.log_text()[-3000:])
                time.sleep(0.03)
        if self._dead_letters:
            # So that every database has it, as every relay by default needs it.
            self._dead_letters = False
            for dbname in ("template1", "postgres"):
                self.install_dead_letters(dbname)
        return self

    def install_dead_letters(self, dbname, role="outrider_relay"):
        """Run sql/dead_letters.sql, again for a role that was made later."""
        with open(os.path.join(_SQL, "dead_letters.sql"), encoding="utf-8") as file:
            self.psql(f"\\set role {role}\n" + file.read(), dbname)

    def install_message_functions(self, dbname="postgres"):
        """Run sql/messages.sql."""
        with open(os.path.join(_SQL, "messages.sql"), encoding="utf-8") as file:
            self.psql(file.read(), dbname)

    def stop(self, mode="fast", timeout_s=60):
        """Stop as pg_ctl stop -m MODE does; past the limit an immediate stop and TimeoutError."""
        if not self.running():
            return
        self._close_spares()
        number = {"smart": signal.SIGTERM, "fast": signal.SIGINT,
                  "immediate": signal.SIGQUIT}[mode]
        self._process.send_signal(number)
        try:
            self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self._process.send_signal(signal.SIGQUIT)
            self._process.wait(20)
            raise TimeoutError(f"PostgreSQL did not stop ({mode}) within {timeout_s} s") from None
        self._process = None

    def restart(self, mode="fast", timeout_s=60):
        self.stop(mode, timeout_s)
        return self.start()

    def kill(self):
        """Power cut: SIGKILL for the postmaster and all its children."""
        if not self.running():
            return
        children = self._children()
        self._process.kill()
        for pid in children:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        self._process.wait(20)
        self._process = None
        cleanup.wait_until(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in children), 20,
                           "backends to end")

    def switch_copy(self, name):
        """Restart on the named copy of the data directory; a new name copies the present state.

        The original is called "data". All copies have one system identifier and timeline.
        """
        self.stop()
        target = os.path.join(self.directory, name)
        if not os.path.exists(target):
            subprocess.run(["cp", "-a", self.data_dir, target], check=True)
        self.data_dir = target
        return self.start()

    def reload(self):
        self._process.send_signal(signal.SIGHUP)

    def running(self):
        return self._process is not None and self._process.poll() is None

    def close(self):
        """Stop and remove everything."""
        self._destroy()
        self._cancel_cleanup()

    # Talking to it ----------------------------------------------------------------------------

    def dsn(self, dbname="postgres", user=None, password=None, **more):
        """A libpq conninfo of the form key=value."""
        parts = {"host": self.host, "port": self.port, "dbname": dbname,
                 "user": user or self.superuser}
        if self.auth != "trust":
            parts["password"] = password or self.password
        parts.update(more)
        return " ".join(f"{name}={value}" for name, value in parts.items())

    def connect(self, dbname="postgres", user=None, password=None, autocommit=True):
        connection = psycopg2.connect(
            self.dsn(dbname, user, password, connect_timeout=10, application_name="test"))
        connection.autocommit = autocommit
        return connection

    def _connect_when_recovered(self, dbname):
        """A server that has crashed refuses for a moment (57P03); other errors are errors."""
        deadline = time.monotonic() + START_TIMEOUT_S
        while True:
            try:
                return self.connect(dbname)
            except psycopg2.OperationalError as error:
                refused = any(text in str(error) for text in
                              ("not yet accepting", "starting up", "in recovery mode"))
                if not refused or time.monotonic() > deadline:
                    raise
                time.sleep(0.05)

    def query(self, sql, parameters=None, dbname="postgres"):
        """Rows of one statement in a session without a past; [] for a statement without rows."""
        # Starting a backend costs more than most statements. One that may write gets its own, whose
        # end also publishes its statistics.
        shared = dbname == "postgres" and _WRITES_NO_ROWS.match(sql) and ";" not in sql
        connection = shared and self._take_spare() or self._connect_when_recovered(dbname)
        try:
            with connection.cursor() as cursor:
                cursor.execute(sql, parameters)
                rows = rows_of(cursor)
        except BaseException:
            connection.close()
            raise
        if shared:
            self._spare.append(connection)
        else:
            connection.close()
        return rows

    def observe(self, sql, parameters=None):
        """As query, for statements that only read: one that meets a restart is repeated."""
        try:
            return self.query(sql, parameters)
        except (psycopg2.OperationalError, psycopg2.InterfaceError):
            self._close_spares()
            return self.query(sql, parameters)

    def _take_spare(self):
        """A session that an earlier statement has left, with its state discarded; or None."""
        with contextlib.suppress(IndexError):
            while connection := self._spare.pop():
                try:
                    connection.cursor().execute("DISCARD ALL")
                    return connection
                except psycopg2.Error:  # The server has ended it.
                    connection.close()
        return None

    def _close_spares(self):
        with contextlib.suppress(IndexError):
            while True:
                self._spare.pop().close()

    def create_database(self, name, template="template1"):
        # From 15 on the default is to copy the template through the WAL.
        self.query(f"CREATE DATABASE {name} TEMPLATE {template}"
                   + " STRATEGY file_copy" * (self.version >= 15))

    def drop_database(self, name):
        """The server gives the sessions five seconds to end, which a busy machine may not keep."""
        read_slots = "SELECT 1 FROM pg_replication_slots WHERE active AND quote_ident(database) = %s"
        # PostgreSQL 12 cannot end the sessions, so there they have to leave by themselves.
        force = " WITH (FORCE)" if self.version >= 13 else ""

        def dropped():
            with contextlib.closing(self._connect_when_recovered("postgres")) as connection:
                # The test may have asked for a standby that does not exist.
                connection.cursor().execute("SET synchronous_commit = local")
                try:
                    connection.cursor().execute(f"DROP DATABASE IF EXISTS {name}{force}")
                except psycopg2.errors.ObjectInUse:
                    if self.query(read_slots, (name,)):  # FORCE does not end their readers.
                        raise
                    return False
            return True

        cleanup.wait_until(dropped, 30, f"the sessions of database {name} to end")

    def create_filled_database(self, name, contents, fill):
        """A database as fill(dbname) leaves it. `contents` is a text that tells the fills apart.

        A cluster that `keeps_templates` runs each fill once, since a copy costs much less.
        """
        if not self.keeps_templates:
            self.create_database(name)
            fill(name)
            return
        template = f"template_{zlib.crc32(contents.encode()):08x}"
        if not self.query("SELECT 1 FROM pg_database WHERE datname = %s", (template,)):
            self.create_database(f"unfinished_{name}")
            fill(f"unfinished_{name}")
            self.query(f"ALTER DATABASE unfinished_{name} RENAME TO {template}")
        self.create_database(name, template)

    def scalar(self, sql, parameters=None, dbname="postgres"):
        """First column of the first row, or None."""
        rows = self.query(sql, parameters, dbname)
        return rows[0][0] if rows else None

    def psql(self, sql, dbname="postgres", user=None):
        """Run a script through the real psql and return its unaligned output."""
        return subprocess.run(
            [self._tool("psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", self.dsn(dbname, user)],
            input=sql, text=True, capture_output=True, check=True).stdout

    def set(self, name, value):
        """ALTER SYSTEM and reload; value None resets."""
        if value is None:
            self.query(f"ALTER SYSTEM RESET {name}")
        else:
            self.query(f"ALTER SYSTEM SET {name} = %s", (str(value),))
        self.reload()
        time.sleep(0.1)

    def append_settings(self, settings):
        """Add lines to postgresql.conf; they count from the next start or reload."""
        with open(os.path.join(self.data_dir, "postgresql.conf"), "a", encoding="utf-8") as conf:
            for name, value in settings.items():
                conf.write(f"{name} = '{value}'\n")

    def pids(self):
        """The postmaster, then its children."""
        return [self._process.pid, *self._children()]

    def walsender_pids(self):
        return [row[0] for row in self.observe(
            "SELECT pid FROM pg_stat_replication ORDER BY backend_start")]

    def current_lsn(self):
        return self.observe("SELECT pg_current_wal_lsn()::text")[0][0]

    def slot(self, name):
        """State of a slot as a dict, with distances in bytes to the current position; or None."""
        rows = self.observe(
            "SELECT active, active_pid, plugin, confirmed_flush_lsn::text, restart_lsn::text,"
            " pg_current_wal_lsn() - confirmed_flush_lsn, pg_current_wal_lsn() - restart_lsn"
            " FROM pg_replication_slots WHERE slot_name = %s", (name,))
        if not rows:
            return None
        names = ("active", "active_pid", "plugin", "confirmed_flush_lsn", "restart_lsn",
                 "confirmed_distance", "restart_distance")
        state = dict(zip(names, rows[0]))
        for key in ("confirmed_distance", "restart_distance"):
            state[key] = None if state[key] is None else int(state[key])
        return state

    def log_text(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()

    def log_contains(self, text):
        return text in self.log_text()

    # Inside -----------------------------------------------------------------------------------

    def _tool(self, name):
        return os.path.join(self.bin_dir, name)

    def _identity(self):
        if self._user is None:
            return {}
        return {"user": self._user.pw_uid, "group": self._user.pw_gid, "extra_groups": [],
                "env": {**os.environ, "HOME": self.directory, "LC_ALL": "C.UTF-8"}}

    def _run(self, *command):
        return subprocess.run(command, capture_output=True, text=True, cwd=self.directory,
                              check=False, **self._identity())

    def _server_version(self):
        return int(re.search(r"(\d+)", self._ask("--version").stdout).group(1))

    def _ask(self, question, *more):
        if (self.bin_dir, question) not in _answers:
            _answers[self.bin_dir, question] = self._run(self._tool("postgres"), question, *more)
        return _answers[self.bin_dir, question]

    def _initdb(self):
        with _templates_lock:
            key = (self.bin_dir, self.auth, self.password)
            if key not in _templates:
                template = cleanup.server_directory("outrider-pg-template-", self._owner)
                self._run_initdb(template)
                _templates[key] = template
        subprocess.run(["cp", "-a", _templates[key], self.data_dir], check=True)
        renew_system_identifier(self.data_dir)

    def _run_initdb(self, data_dir):
        password_file = os.path.join(self.directory, "password")
        with open(password_file, "w", encoding="utf-8") as out:
            out.write(self.password + "\n")
        if self._user:
            os.chown(password_file, self._user.pw_uid, self._user.pw_gid)
        done = self._run(self._tool("initdb"), "-D", data_dir, "-U", self.superuser,
                         "-E", "UTF8", "--locale=C", "--no-sync", f"--auth={self.auth}",
                         f"--pwfile={password_file}")
        os.remove(password_file)
        if done.returncode != 0:
            raise RuntimeError("initdb failed:\n" + done.stderr)

    def _knows(self, setting):
        return self._ask(f"-C{setting}", "-D", self.data_dir).returncode == 0

    def _write_settings(self, fsync, extra):
        settings = {
            "listen_addresses": self.host, "port": self.port, "unix_socket_directories": "",
            "wal_level": "logical", "max_replication_slots": 20, "max_wal_senders": 20,
            "max_connections": 60, "fsync": "on" if fsync else "off",
            "shared_buffers": "128MB", "max_wal_size": "2GB", "log_min_messages": "warning",
            "log_line_prefix": "%m [%p] %q%a ", "log_replication_commands": "on",
        }
        if newest_postgres.IS_CHOSEN and self.version == newest_postgres.MAJOR:
            del settings["wal_level"]
        elif self.knows_plugin_list:
            settings["output_plugin_libraries"] = _PLUGINS
        elif extra.get("output_plugin_libraries"):
            raise unittest.SkipTest("this PostgreSQL minor release has no output_plugin_libraries")
        settings.update(extra)
        self.append_settings({k: v for k, v in settings.items() if v is not None})

    def _children(self):
        if not self.running():
            return []
        path = f"/proc/{self._process.pid}/task/{self._process.pid}/children"
        try:
            with open(path, encoding="ascii") as children:
                return [int(pid) for pid in children.read().split()]
        except OSError:
            return []

    def _destroy(self):
        self._close_spares()
        if self.running():
            self._process.send_signal(signal.SIGCONT)
            self._process.send_signal(signal.SIGQUIT)
            try:
                self._process.wait(10)
            except subprocess.TimeoutExpired:
                self.kill()
        self._process = None
        shutil.rmtree(self.directory, ignore_errors=True)
