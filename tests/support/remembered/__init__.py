"""What `./dev test full` remembers, so that it repeats no test that passed with the same inputs.

inputs.py says what a test depends on, and ledger.py keeps the outcomes. plugin.py applies both to
pytest, ctest.py to ctest, and __main__.py to a step that is one test.
"""
