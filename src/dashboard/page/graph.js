// Lays out the steps of a pipeline, each in a column to the right of its dependencies. Pure functions only.

// Returns each step's dependencies, omitting those that other dependencies imply (the transitive reduction).
function directDependencies(steps) {
  const after = new Map(steps.map((step) => [step.name, step.after ?? []]));
  const cache = new Map();
  const ancestorsOf = (name) => {
    const names = after.get(name) ?? [];
    if (!cache.has(name)) cache.set(name, new Set(names.flatMap((dependency) => [dependency, ...ancestorsOf(dependency)])));
    return cache.get(name);
  };
  return new Map([...after].map(([name, names]) => [name, names.filter((dependency) => !names.some((other) => ancestorsOf(other).has(dependency)))]));
}

function levels(after) {
  const cache = new Map();
  const levelOf = (name) => {
    if (!cache.has(name)) cache.set(name, Math.max(-1, ...(after.get(name) ?? []).map(levelOf)) + 1);
    return cache.get(name);
  };
  for (const name of after.keys()) levelOf(name);
  return cache;
}

// Returns the { column, row } of each step by name, and each edge as a list of such positions. An edge that spans a column
// gets a waypoint in that column, so that it does not cross a step.
export function layout(steps) {
  const after = directDependencies(steps);
  const level = levels(after);
  const columns = [];
  const edges = [];
  const put = (column, position) => { (columns[column] ??= []).push(position); return position; };
  const positions = new Map(steps.map(({ name }) => [name, { column: level.get(name), predecessors: [] }]));
  for (const { name } of steps) put(level.get(name), positions.get(name));
  for (const { name } of steps)
    for (const other of after.get(name)) {
      const edge = [positions.get(other)];
      for (let column = level.get(other) + 1; column < level.get(name); column++)
        edge.push(put(column, { column, predecessors: [edge.at(-1)], isWaypoint: true }));
      positions.get(name).predecessors.push(edge.at(-1));
      edges.push({ from: other, to: name, positions: [...edge, positions.get(name)] });
    }
  const mean = (numbers) => numbers.reduce((sum, number) => sum + number, 0) / (numbers.length || 1);
  for (const column of columns) {
    // Put each item as close as possible to the mean row of its predecessors, without overlaps.
    const targets = column.map((position, index) => ({ position, target: position.predecessors.length ? mean(position.predecessors.map(({ row }) => row)) : index })).sort((a, b) => a.target - b.target);
    targets.reduce((nextRow, { position, target }) => { position.row = Math.max(nextRow, Math.round(target)); return position.row + 1; }, 0);
    const shift = Math.min(targets[0].position.row, Math.round(mean(targets.map(({ position, target }) => position.row - target))));
    for (const position of column) position.row -= Math.max(0, shift);
  }
  const rows = 1 + Math.max(0, ...columns.flat().map(({ row }) => row));
  return { positions, edges, columns: columns.length, rows };
}
