#!/bin/sh
# A CI script that deploys the Compose project in the current directory. The cluster builds the images, so the runner needs
# only shoal. If the new version does not become ready, the script prints the reason, restores the previous one, and fails.
#
#   KUBECONFIG=ci.conf deploy.sh PROJECT [SERVICE COMMAND...]
#   KUBECONFIG=ci.conf deploy.sh shop web ./manage.py migrate
#
# An administrator creates ci.conf, which is limited to one namespace and selects it:
#   shoal create namespace shop
#   shoal access create ci --role edit --namespace shop --ttl 2160h
#   shoal kubeconfig --access ci >ci.conf
set -eu

# The default name is that of the directory, which differs between runners.
export COMPOSE_PROJECT_NAME="$1"
shift

# The command runs in the service's new image, while the previous version still serves. If it fails, that stays so.
[ $# -eq 0 ] || shoal compose run --pull always "$@" </dev/null
shoal up --pull always --timeout "${TIMEOUT:-10m}"
