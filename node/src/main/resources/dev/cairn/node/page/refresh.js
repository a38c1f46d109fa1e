// Keeps the page current, and says so whenever it is not, for whatever reason.
import {byId, fill} from './dom.js';

const EVERY_MILLIS = 5000, OUTDATED_MILLIS = 15000;

/**
 * @template Report
 * @param {() => Promise<Report>} load
 * @param {(report: Report) => void} draw
 */
export function keepCurrent(load, draw) {
  let drawnMillis = 0, loading = false;

  /**
   * @param {string} word for the header and the tab
   * @param {string} why
   */
  function showOutdated(word, why) {
    fill('health', [word]);
    byId('health').className = 'failed';
    document.title = 'Cairn: ' + word;
    document.body.className = 'stale';
    byId('silence').hidden = false;
    fill('silence', [drawnMillis && `This page is outdated: it shows the cluster at ${new Date(drawnMillis).toLocaleString()}. `, why]);
  }

  async function refresh() {
    // The tab was hidden, or the computer has slept.
    if (drawnMillis && Date.now() - drawnMillis > OUTDATED_MILLIS && byId('silence').hidden) showOutdated('paused', 'It asks again now.');
    // A page that nobody sees costs the node nothing.
    if (loading || (document.hidden && drawnMillis)) return;
    loading = true;
    let report;
    try {
      report = await load();
      draw(report);
      drawnMillis = Date.now();
      byId('silence').hidden = true;
      document.body.className = '';
    } catch (problem) {
      const cause = problem instanceof Error ? problem.message : String(problem);
      if (report) showOutdated('outdated', `The node's report cannot be drawn (${cause}). Reload the page, or use cairn status.`);
      else showOutdated('no answer', `This node does not answer (${cause}). Every other node serves the same page.`);
    } finally {
      loading = false;
    }
  }

  refresh();
  setInterval(refresh, EVERY_MILLIS);
  document.addEventListener('visibilitychange', refresh);
}
