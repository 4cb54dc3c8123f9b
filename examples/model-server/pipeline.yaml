# Trains twelve random forests, four at a time, and deploys the best one if it is accurate enough:
#   shoal pipeline run forest --wait
# Add a `schedule` to run it every night. See docs/how-to/pipelines.md.
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: forest}
spec:
  parameters:
    - {name: least, value: "0.9"}
  steps:
    - name: search
      grid:
        - {name: trees, values: ["5", "20", "80"]}
        - {name: depth, values: ["1", "2", "4", "8"]}
      parallelism: 4
      best: {max: accuracy}
      template:
        spec:
          containers:
            - name: train
              image: model-server:1
              workingDir: /tmp
              command: [python3, /srv/model/train.py, --trees, $(params.trees), --depth, $(params.depth)]
    - name: serve
      after: [search]
      when: $(steps.search.outputs.accuracy) >= $(params.least)
      template:
        spec:
          serviceAccountName: deployer
          containers:
            - name: apply
              image: model-server:1
              command: [python3, /srv/model/apply.py, apis/apps/v1, deployments/forest]
              env:
                - name: MANIFEST
                  value: |
                    apiVersion: apps/v1
                    kind: Deployment
                    metadata: {name: forest}
                    spec:
                      replicas: 2
                      selector: {matchLabels: {app: forest}}
                      template:
                        metadata: {labels: {app: forest}}
                        spec:
                          containers:
                            - name: server
                              image: model-server:1
                              workingDir: /tmp
                              command: [sh, -c, 'python3 /srv/model/train.py --trees $(steps.search.outputs.trees) --depth $(steps.search.outputs.depth) && exec python3 /srv/model/server.py']
                              ports: [{name: http, containerPort: 8080}]
                              readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: deployer}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: deployer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{kind: ServiceAccount, name: deployer, namespace: default}]
