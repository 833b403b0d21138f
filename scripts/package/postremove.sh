#!/bin/sh
# Remove the links that "systemctl enable" created. Debian keeps them until the package is purged, so
# that reinstalling it restores the units. Red Hat has no such step, and passes 0 on removal. A link
# to the administrator's own copy of the unit still works, so it stays.
set -e
case ${1-} in
purge | 0) if [ -d /etc/systemd/system ]; then find /etc/systemd/system -name 'leader@*.service' -xtype l -delete || true; fi ;;
esac
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
