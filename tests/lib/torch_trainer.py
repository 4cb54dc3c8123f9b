"""Trains a small model for tests/release/torchrun-failover, and resumes from the checkpoint in /shared if there is one."""
import os
import time

import torch
import torch.distributed as dist

CHECKPOINT = '/shared/checkpoint.pt'

dist.init_process_group('gloo')
rank = dist.get_rank()
model = torch.nn.Linear(8, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
step = 0
if os.path.exists(CHECKPOINT):
    saved = torch.load(CHECKPOINT)
    model.load_state_dict(saved['model'])
    step = saved['step']
parallel = torch.nn.parallel.DistributedDataParallel(model)
first = step
stops = torch.zeros(1)
while not stops.item():
    inputs = torch.randn(32, 8)
    loss = torch.nn.functional.mse_loss(parallel(inputs), inputs.sum(dim=1, keepdim=True))
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
    step += 1
    if rank == 0:
        torch.save({'model': model.state_dict(), 'step': step}, CHECKPOINT + '.new')
        os.replace(CHECKPOINT + '.new', CHECKPOINT)
        # One line for each step: the step from which this attempt resumed, the step, the world size and the loss.
        with open('/shared/steps', 'a') as steps:
            steps.write(f'{first} {step} {dist.get_world_size()} {loss.item():.6f}\n')
    time.sleep(0.2)
    stops[0] = os.path.exists('/shared/finish')
    dist.all_reduce(stops)
dist.destroy_process_group()
