"""The real Debezium, and comparisons of its records with ours."""
