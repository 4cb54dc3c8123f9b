# Training on four machines at once. With `shoal.dev/gang` the pods start together or not at all, and each knows its RANK,
# WORLD_SIZE, MASTER_ADDR and MASTER_PORT, as torchrun, MPI and others want them. One that fails starts again with its rank.
apiVersion: batch/v1
kind: Job
metadata:
  name: training
  annotations:
    shoal.dev/gang: "true"
spec:
  completions: 4
  parallelism: 4
  completionMode: Indexed
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 2
      containers:
      - name: worker
        image: shoal.example/busybox:1
        # In place of: python train.py. The first hears of all others, and all end. It answers each, since who comes
        # while another is being heard is turned away and has to try again.
        command: [sh, -c]
        args:
        - |
          if [ "$RANK" = 0 ]; then
            i=1
            while [ $i -lt "$WORLD_SIZE" ]; do
              nc -l -p "$MASTER_PORT" -e sh -c 'read -r line; echo "$line" >&2; echo welcome'
              i=$((i + 1))
            done
          else
            until echo "worker $RANK of $WORLD_SIZE" | nc "$MASTER_ADDR" "$MASTER_PORT" | grep -q welcome; do
              sleep 0.2
            done
          fi
        resources:
          requests:
            cpu: 10m
            # nvidia.com/gpu: 1 under limits, for GPUs
