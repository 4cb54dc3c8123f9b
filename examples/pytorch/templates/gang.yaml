# The Job that the step `train` creates. Its three ranks start together, and restart together if one is lost.
apiVersion: batch/v1
kind: Job
metadata:
  name: ${PIPELINE_RUN}-gang
  annotations: {shoal.dev/gang: "true"}
  # Deleting the run deletes the step's Job, and therefore this one.
  ownerReferences: [{apiVersion: batch/v1, kind: Job, name: "${PIPELINE_RUN}-train", uid: "${STEP_UID}"}]
spec:
  completions: 3
  parallelism: 3
  completionMode: Indexed
  backoffLimit: 2
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: main
          image: ${IMAGE}
          command: [python, train.py, --rate, "${RATE}", --width, "${WIDTH}", --steps, "300"]
          envFrom: [{configMapRef: {name: mlflow}}]
          env: [{name: PIPELINE_RUN, value: "${PIPELINE_RUN}"}]
