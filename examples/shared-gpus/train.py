"""Fits a linear model on all ranks. After a model has displaced the Job, it resumes from the checkpoint of rank 0."""
import argparse
import os
import pathlib
import time

import torch
import torch.distributed as dist

parser = argparse.ArgumentParser()
parser.add_argument('--steps', type=int, default=600)
parser.add_argument('--pause', type=float, default=1, help='seconds per step, in place of real work')
parser.add_argument('--results', type=pathlib.Path, default='.')
args = parser.parse_args()
checkpoint = args.results / 'checkpoint.pt'

device = f'cuda:{os.environ["LOCAL_RANK"]}' if torch.cuda.is_available() else 'cpu'
dist.init_process_group('gloo')
rank, ranks = dist.get_rank(), dist.get_world_size()

# Each node has its own workspace, so rank 0 sends its checkpoint to the others.
state = torch.load(checkpoint) if checkpoint.exists() else {'step': torch.tensor(0), 'weights': torch.zeros(8)}
for tensor in state.values():
    dist.broadcast(tensor, 0)
first, weights = int(state['step']), state['weights'].to(device).requires_grad_()
print(f'rank {rank} starts at step {first}')

for step in range(first, args.steps):
    torch.manual_seed(step * ranks + rank)
    inputs = torch.randn(32, 8, device=device)
    loss = (inputs @ weights - inputs.sum(dim=1)).square().mean()
    gradient, = torch.autograd.grad(loss, weights)
    dist.all_reduce(gradient)
    with torch.no_grad():
        weights -= 0.005 * gradient / ranks
    if rank == 0:
        torch.save({'step': torch.tensor(step + 1), 'weights': weights.detach().cpu()}, f'{checkpoint}.new')
        os.replace(f'{checkpoint}.new', checkpoint)
    time.sleep(args.pause)

(args.results / f'weights-{rank}.json').write_text(f'{weights.tolist()}\n')
dist.destroy_process_group()
