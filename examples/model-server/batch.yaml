# Batch inference: four pods split the rows of a table. `shoal logs job/score` shows the results.
apiVersion: v1
kind: ConfigMap
metadata:
  name: flowers
data:
  flowers.csv: |
    5.1,3.5,1.4,0.2
    6.3,3.3,6.0,2.5
    5.7,2.8,4.1,1.3
    4.9,3.0,1.4,0.2
    6.7,3.1,4.7,1.5
    7.2,3.6,6.1,2.5
    5.0,3.4,1.5,0.2
    5.5,2.4,3.7,1.0
---
apiVersion: batch/v1
kind: Job
metadata:
  name: score
spec:
  completions: 4
  parallelism: 4
  completionMode: Indexed
  template:
    spec:
      restartPolicy: Never
      volumes: [{name: data, configMap: {name: flowers}}]
      containers:
        - name: score
          image: model-server:1
          volumeMounts: [{name: data, mountPath: /data}]
          command: [python3, -c]
          args:
            - |
              import os
              import joblib
              model = joblib.load("model.joblib")
              with open("/data/flowers.csv") as table:
                  lines = table.read().split()[int(os.environ["JOB_COMPLETION_INDEX"]) :: 4]
              kinds = model["forest"].predict([[float(x) for x in line.split(",")] for line in lines])
              for line, kind in zip(lines, kinds):
                  print(line, model["names"][kind])
          resources:
            requests: {cpu: 100m, memory: 200Mi}
