#!/bin/sh
# Installed as `crm`. crmsh asks systemd whether Pacemaker runs. A lab node has none, so crmsh would edit the CIB file behind
# Pacemaker's back. Its test mode skips that question, and also prints the commands that it runs.
if [ -z "${CIB_file:-}" ] && pgrep -x pacemakerd >/dev/null; then
    set -- --regression-tests "$@"
fi
exec /usr/sbin/crm "$@"
