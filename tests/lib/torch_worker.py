"""Joins the process group for tests/release/torchrun, and prints a sum that depends on every rank."""
import os

import torch
import torch.distributed as dist

dist.init_process_group('gloo')
rank, size = dist.get_rank(), dist.get_world_size()
total = torch.tensor([rank + 1])
dist.all_reduce(total)
# A single write keeps the lines of a pod's processes apart.
os.write(1, f'rank {rank} of {size}: sum {total.item()}\n'.encode())
dist.barrier()
dist.destroy_process_group()
