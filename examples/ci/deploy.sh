#!/bin/sh
# A CI script that builds, pushes and deploys an image. If the new pods do not become ready, it prints the reason and fails,
# and the previous version keeps running.
#
#   KUBECONFIG=ci.conf deploy.sh deployment.yaml registry.example/shop/web:$COMMIT
#
# An administrator creates ci.conf with only the permissions that the script needs:
#   shoal access create ci --role edit --namespace shop --ttl 2160h
#   shoal kubeconfig --access ci >ci.conf
#
# The manifest must contain the placeholder `image: IMAGE`. The script requires kubectl and docker, or podman with DOCKER=podman.
# Set DOCKER=true to skip the build and deploy an existing image.
set -eu
manifest=$1 image=$2
docker=${DOCKER:-docker}

"$docker" build -t "$image" .
"$docker" push "$image"

workloads=$(sed "s|image: IMAGE\$|image: $image|" "$manifest" | kubectl apply -o name -f - | grep -E '^(deployment|statefulset|daemonset)' || true)
for workload in $workloads; do
    kubectl rollout status "$workload" --timeout "${TIMEOUT:-5m}" && continue
    echo "the rollout of $image to $workload failed:" >&2
    kubectl get pods -o 'jsonpath={range .items[*]}{.metadata.name}{range .status.containerStatuses[*]}{"\t"}{.state.waiting.reason}{" "}{.state.waiting.message}{end}{"\n"}{end}' |
        grep -E '	.*[A-Z]' >&2 || true
    kubectl rollout undo "$workload" >&2
    exit 1
done
