"""Reports the databases' sizes, connections and slowest queries."""
