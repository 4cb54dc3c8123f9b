/* Encrypts the pod descriptions on this node's disk, because they contain values from Secrets. */
#ifndef SHOAL_AGENT_KEYS_POD_VAULT_H
#define SHOAL_AGENT_KEYS_POD_VAULT_H

#include "runtime/runtime.h"

struct agent;

struct runtime_cipher pod_vault_of(struct agent *agent);

#endif
