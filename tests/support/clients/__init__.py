"""Independent clients that write events and read back what arrived."""
