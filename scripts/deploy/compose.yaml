# Three secured nodes. docs/deployment.md has the commands that create the cluster.
x-node: &node
  image: muster
  restart: unless-stopped
  stop_grace_period: 45s
services:
  ada:
    <<: *node
    command: --name ada --advertise ada:8001 --secure ${BOOTSTRAP:-}
    volumes: ["ada:/data"]
  grace:
    <<: *node
    command: --name grace --advertise grace:8001 --clusterip ada,alan --token ${JOIN_TOKEN:-}
    volumes: ["grace:/data"]
  alan:
    <<: *node
    command: --name alan --advertise alan:8001 --clusterip ada,grace --token ${JOIN_TOKEN:-}
    volumes: ["alan:/data"]
volumes: { ada: {}, grace: {}, alan: {} }
