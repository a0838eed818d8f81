"""Programs and libraries that the tests download or build once, below build/."""
