#!/bin/sh
# For a CI job: builds and pushes the image of a commit, brings it into the cluster, and fails with the reason of the pods if they do
# not become ready; what ran before then goes on.
#
#   KUBECONFIG=ci.conf deploy.sh deployment.yaml registry.example/shop/web:$COMMIT
#
# ci.conf may do no more than it has to. An administrator makes it:
#   shoal access create ci --role edit --namespace shop --ttl 2160h
#   shoal kubeconfig --access ci >ci.conf
#
# The manifest says `image: IMAGE` where the new one belongs. It needs docker (or podman, by DOCKER=podman) and kubectl; DOCKER=true only
# deploys an image that is there already.
set -eu
manifest=$1 image=$2
docker=${DOCKER:-docker}

"$docker" build -t "$image" .
"$docker" push "$image"

workloads=$(sed "s|image: IMAGE\$|image: $image|" "$manifest" | kubectl apply -o name -f - | grep -E '^(deployment|statefulset|daemonset)' || true)
for workload in $workloads; do
    kubectl rollout status "$workload" --timeout "${TIMEOUT:-5m}" && continue
    echo "$workload does not run $image:" >&2
    kubectl get pods -o 'jsonpath={range .items[*]}{.metadata.name}{range .status.containerStatuses[*]}{"\t"}{.state.waiting.reason}{" "}{.state.waiting.message}{end}{"\n"}{end}' |
        grep -E '	.*[A-Z]' >&2 || true
    kubectl rollout undo "$workload" >&2
    exit 1
done
