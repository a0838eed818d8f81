"""Proxies that inject faults between the relay and a server."""
