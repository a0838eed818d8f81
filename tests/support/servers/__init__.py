"""Real and mock servers that a test starts on loopback."""
