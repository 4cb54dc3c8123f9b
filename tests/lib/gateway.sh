# shellcheck shell=bash
# Definitions for the Gateway API that accept any spec and status, so that Shoal's own checks are the only ones.

# gateway_definitions [KIND...]: prints those of the kinds that Shoal serves, and of any further ones.
gateway_definitions() {
    local kind plural scope version
    local schema='{openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}'
    for kind in GatewayClass Gateway HTTPRoute GRPCRoute ReferenceGrant "$@"; do
        plural=${kind,,}s scope=Namespaced
        [[ $kind != *Policy ]] || plural=${plural%ys}ies
        [[ $kind != GatewayClass ]] || plural=gatewayclasses scope=Cluster
        cat <<YAML
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: $plural.gateway.networking.k8s.io
  annotations: {api-approved.kubernetes.io: unapproved}
spec:
  group: gateway.networking.k8s.io
  scope: $scope
  names: {plural: $plural, kind: $kind}
  versions:
YAML
        for version in 'v1, storage: true' 'v1beta1, storage: false'; do
            echo "    - {name: $version, served: true, subresources: {status: {}}, schema: $schema}"
        done
    done
}
