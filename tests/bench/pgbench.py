"""pgbench against the stage's database."""

import re
import subprocess


def run(stage, *words, script=""):
    """Returns all that it prints."""
    # Planning row_of anew for each event would hide the relay's share of the time.
    dsn = f"{stage.cluster.dsn()} options=-cplan_cache_mode=force_generic_plan"
    command = [f"{stage.cluster.bin_dir}/pgbench", *words, dsn]
    done = subprocess.run(command, input=script, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"pgbench failed: {done.stderr}")
    return done.stdout + done.stderr


def run_script(stage, script, *flags):
    """Repeats one transaction with prepared statements, and returns the figures."""
    said = run(stage, "--no-vacuum", "--protocol=prepared", "--file=-", *flags, script=script)
    return {
        "transactions_per_s": float(re.search(r"tps = ([\d.]+)", said)[1]),
        "transaction_ms": float(re.search(r"latency average = ([\d.]+)", said)[1]),
    }
