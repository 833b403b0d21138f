#!/bin/sh
# Before the package is removed ("remove" on Debian, 0 on Red Hat), stop the units so that they hand
# over. Otherwise they would keep leading after their binary is deleted. An upgrade stops nothing.
set -e
case ${1-} in
remove | 0) if [ -d /run/systemd/system ]; then systemctl stop 'leader@*.service' || true; fi ;;
esac
