"""One step of data-parallel training for tests/nightly/torchrun. Its results depend on every rank."""
import os

import torch
import torch.distributed as dist

dist.init_process_group('gloo')
rank, size = dist.get_rank(), dist.get_world_size()
total = torch.tensor([rank + 1])
dist.all_reduce(total)

# The gradient of each rank is its input, 2 * (rank + 1). Their mean is size + 1.
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(1, 1, bias=False))
model(torch.tensor([[2.0 * (rank + 1)]])).sum().backward()
gradient = model.module.weight.grad.item()

# A single write keeps the lines of a pod's processes apart.
os.write(1, f'rank {rank} of {size}: sum {total.item()}, gradient {gradient:g}\n'.encode())
dist.barrier()
dist.destroy_process_group()
