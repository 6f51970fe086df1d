pytest_plugins = ["muster.testing.pytest_plugin"]
