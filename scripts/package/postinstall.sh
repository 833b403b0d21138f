#!/bin/sh
# Reload systemd because the unit file may have changed.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
