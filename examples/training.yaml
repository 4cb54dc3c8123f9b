# Distributed training with four pods. `shoal.dev/gang` starts all of them or none. Each gets RANK, WORLD_SIZE,
# MASTER_ADDR and MASTER_PORT for torch.distributed, and the PET_* variables from which torchrun reads its options.
# If one pod is lost, all of them restart with the same ranks.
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
        image: busybox:1
        # With a PyTorch image, replace this with `torchrun --nproc-per-node=N train.py` or `python train.py`.
        # Rank 0 waits for a message from every other rank. It acknowledges each one, because it accepts one connection at
        # a time and the other ranks must retry.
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
