// Where the steps of a pipeline stand when they are drawn: in a column after all that they wait for. Pure.

// What a step waits for, without what those wait for already: the same order with fewer lines.
function direct(steps) {
  const after = new Map(steps.map((step) => [step.name, step.after ?? []]));
  const known = new Map();
  const allBefore = (name) => {
    const names = after.get(name) ?? [];
    if (!known.has(name)) known.set(name, new Set(names.flatMap((one) => [one, ...allBefore(one)])));
    return known.get(name);
  };
  return new Map([...after].map(([name, names]) => [name, names.filter((one) => !names.some((other) => allBefore(other).has(one)))]));
}

function levels(after) {
  const known = new Map();
  const levelOf = (name) => {
    if (!known.has(name)) known.set(name, Math.max(-1, ...(after.get(name) ?? []).map(levelOf)) + 1);
    return known.get(name);
  };
  for (const name of after.keys()) levelOf(name);
  return known;
}

// Steps as { column, row } by name, and lines as lists of such places. A line that passes a column has a place there of its
// own, so that it crosses no step.
export function layOut(steps) {
  const after = direct(steps);
  const level = levels(after);
  const columns = [];
  const lines = [];
  const put = (column, place) => { (columns[column] ??= []).push(place); return place; };
  const places = new Map(steps.map(({ name }) => [name, { column: level.get(name), before: [] }]));
  for (const { name } of steps) put(level.get(name), places.get(name));
  for (const { name } of steps)
    for (const other of after.get(name)) {
      const line = [places.get(other)];
      for (let column = level.get(other) + 1; column < level.get(name); column++)
        line.push(put(column, { column, before: [line.at(-1)], passes: true }));
      places.get(name).before.push(line.at(-1));
      lines.push({ from: other, to: name, places: [...line, places.get(name)] });
    }
  const mean = (numbers) => numbers.reduce((sum, number) => sum + number, 0) / (numbers.length || 1);
  for (const column of columns) {
    // Each beside the middle of what it waits for, as far as there is room.
    const wishes = column.map((place, at) => ({ place, wish: place.before.length ? mean(place.before.map(({ row }) => row)) : at })).sort((a, b) => a.wish - b.wish);
    wishes.reduce((free, { place, wish }) => { place.row = Math.max(free, Math.round(wish)); return place.row + 1; }, 0);
    const low = Math.min(wishes[0].place.row, Math.round(mean(wishes.map(({ place, wish }) => place.row - wish))));
    for (const place of column) place.row -= Math.max(0, low);
  }
  const rows = 1 + Math.max(0, ...columns.flat().map(({ row }) => row));
  return { places, lines, columns: columns.length, rows };
}
