# Replaces the model of train.yaml with one that also knows German.
apiVersion: batch/v1
kind: Job
metadata:
  name: retrain
spec:
  template:
    spec:
      serviceAccountName: trainer
      restartPolicy: Never
      containers:
      - name: train
        image: model:1
        command: [python3, train.py, English, French, Spanish, German]
        env: [{name: CONFIG_MAP, value: model}]
