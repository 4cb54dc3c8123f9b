# Tunes, trains and deploys the model every night.
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: circle}
spec:
  schedule: "30 2 * * *"
  concurrencyPolicy: Forbid
  mlflow: {uri: "http://mlflow.default.svc:5000"}
  parameters:
    - {name: least, value: "0.9"}
  steps:
    # Four short trials run at the same time.
    - name: tune
      grid:
        - {name: rate, values: ["0.001", "0.03"]}
        - {name: width, values: ["4", "32"]}
      best: {max: accuracy}
      retries: 1
      template:
        spec:
          containers:
            - name: main
              image: circle:1
              command: [python, train.py, --rate, $(params.rate), --width, $(params.width), --steps, "20"]
              envFrom: [{configMapRef: {name: mlflow}}]
              env:
                - &run {name: PIPELINE_RUN, valueFrom: {fieldRef: {fieldPath: "metadata.labels['shoal.dev/pipeline-run']"}}}

    # A step cannot be a gang itself, so this one creates a gang with the best parameters and waits for it.
    - name: train
      after: [tune]
      retries: 1
      template:
        spec:
          serviceAccountName: circle
          containers:
            - name: main
              image: circle:1
              command: [python, apply.py, templates/gang.yaml]
              env:
                - *run
                - {name: STEP_UID, valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']"}}}
                - {name: IMAGE, value: "circle:1"}
                - {name: RATE, value: $(steps.tune.outputs.rate)}
                - {name: WIDTH, value: $(steps.tune.outputs.width)}

    - name: choose
      after: [train]
      retries: 1
      template:
        spec:
          containers:
            - name: main
              image: circle:1
              command: [python, choose.py]
              envFrom: [{configMapRef: {name: mlflow}}]
              env: [*run]

    # If the new model is not accurate enough, the old one stays.
    - name: deploy
      after: [choose]
      when: $(steps.choose.outputs.accuracy) >= $(params.least)
      retries: 1
      template:
        spec:
          serviceAccountName: circle
          containers:
            - name: main
              image: circle:1
              command: [python, apply.py, templates/server.yaml]
              env:
                - {name: IMAGE, value: "circle:1"}
                - {name: MODEL, value: $(steps.choose.outputs.model)}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: circle}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: circle}
rules:
  - {apiGroups: [batch], resources: [jobs], verbs: [get, create, patch]}
  - {apiGroups: [apps], resources: [deployments], verbs: [get, create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: circle}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: circle}
subjects: [{kind: ServiceAccount, name: circle, namespace: default}]
