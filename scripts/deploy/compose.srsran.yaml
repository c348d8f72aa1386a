# Replaces rtmgr_sim in srsRAN's oran-sc-ric with one floe node at the same address. See docs/operate/compose.md.
services:
  rtmgr_sim:
    image: localhost/floe:latest
    # An override cannot remove the simulator's build section in every Compose version, so it redirects it.
    build:
      # Only a build needs the variable. Without it, the build's error shows this path.
      context: ${FLOE_CLONE:-/set/FLOE_CLONE/to/the/path/of/your/floe/clone}
      dockerfile: scripts/deploy/Dockerfile
    command:
      - start
      - --id=rtmgr
      - --bind=${RTMGR_SIM_IP:-10.0.2.15}
      - --allow-from=${RIC_SUBNET:-10.0.2.0/24}
      - --peer=127.0.0.1:7400
      - --http=127.0.0.1:7480
      - --ice=off
      - --nbi=:12020
      - --routes-file=/cfg/routes.rtg
    volumes:
      - floe:/data
      # The whole directory: a mounted file would not follow an editor that replaces it.
      - ./ric/configs:/cfg:ro
    healthcheck:
      test: [CMD, floe, ready]
      interval: 5s
      start_period: 1m
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    restart: unless-stopped
    stop_grace_period: 30s

volumes:
  floe:
