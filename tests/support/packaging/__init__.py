"""Ways to install and run the packages and the deployment files."""
