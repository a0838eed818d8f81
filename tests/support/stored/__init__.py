"""What releases have stored: the recorder of tests/compatibility, and the incidents it records."""
