// The pointer's place is an input of a chart, like its samples. So a chart follows both.
import {byId, fill} from './dom.js';

/** @type {{id: string, fraction: number} | null} */
let pointer = null;

/**
 * Fills a box now, and again whenever the pointer moves over its plot.
 * @param {string} id
 * @param {(fraction: number | null) => import('./dom.js').Child[]} contents gets the pointer's place, from 0 at the left to 1
 */
export function fillChart(id, contents) {
  const box = byId(id), draw = () => fill(id, contents(pointer?.id === id ? pointer.fraction : null));
  box.onpointermove = box.onpointerleave = event => {
    const bounds = event.target instanceof Element && event.target.closest('.plot')?.getBoundingClientRect();
    pointer = bounds ? {id, fraction: (event.clientX - bounds.left) / bounds.width} : null;
    draw();
  };
  draw();
}
