#!/bin/sh
# Reload systemd because the unit file may have changed.
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
