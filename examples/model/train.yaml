# A Job that trains the model, and may store it in one ConfigMap.
apiVersion: v1
kind: ConfigMap
metadata:
  name: model
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: trainer
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: trainer
rules:
- {apiGroups: [""], resources: [configmaps], resourceNames: [model], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: trainer
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: trainer}
subjects:
- {kind: ServiceAccount, name: trainer}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: train
spec:
  template:
    spec:
      serviceAccountName: trainer
      restartPolicy: Never
      containers:
      - name: train
        image: model:1
        command: [python3, train.py, English, French, Spanish]
        env: [{name: CONFIG_MAP, value: model}]
