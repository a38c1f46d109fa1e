// Keeps the list of problems short when many machines have the same one.
import {folded, keyed} from './dom.js';

/** @typedef {{name: string, nodes: string[]}} Condition */

const ALIKE_SHOWN = 2;

/**
 * Draws the first few conditions of each name, and folds the others.
 * @param {Condition[]} conditions
 * @param {(condition: Condition) => HTMLElement} draw
 */
export function foldAlike(conditions, draw) {
  return [...new Set(conditions.map(condition => condition.name))].flatMap(name => {
    const alike = conditions.filter(condition => condition.name === name)
        .map(condition => keyed(`${name} ${condition.nodes[0]}`, draw(condition)));
    return alike.length <= ALIKE_SHOWN + 1 ? alike
        : [...alike.slice(0, ALIKE_SHOWN), folded(name, `${alike.length - ALIKE_SHOWN} more of ${name}`, ...alike.slice(ALIKE_SHOWN))];
  });
}
