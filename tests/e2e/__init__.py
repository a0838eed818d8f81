"""End-to-end tests and proofs, a folder for each feature; prove.py lists and runs the proofs."""
