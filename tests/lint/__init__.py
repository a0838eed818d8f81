"""Formatters, linters and the type checker over the files that are new since the first release."""
