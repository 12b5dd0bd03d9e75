/** Time to the console's first paint and to its first page in Chromium, and the bytes that it loads */
import type { BrowserContext } from 'playwright-core'
import { chromiumProblem, launchChromium } from '../test/support/console/chromium.ts'
import { RegionHome } from '../test/support/region/region-home.ts'
import type { Bench } from './table.ts'

const LOADS = 20

/** Runs in the page, and resolves when the form for signing in is there. */
const MEASURE = `new Promise((resolve) => {
  const check = () => {
    const [paint] = performance.getEntriesByName('first-contentful-paint')
    if (paint === undefined || document.querySelector('form') === null) return requestAnimationFrame(check)
    const files = [...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')]
    resolve([paint.startTime, performance.now(), files.reduce((sum, file) => sum + file.transferSize, 0) / 1000])
  }
  check()
})`

async function load(context: BrowserContext, url: string): Promise<number[]> {
  await using page = await context.newPage()
  await page.goto(url, { waitUntil: 'commit' })
  return await page.evaluate(MEASURE)
}

const medians = (loads: readonly number[][]): number[] =>
  [0, 1, 2].map((column) => loads.map((each) => each[column] ?? 0).sort((a, b) => a - b)[loads.length >> 1] ?? 0)

export const run: Bench = async () => {
  const problem = await chromiumProblem()
  if (problem !== false) throw new Error(problem)
  await using home = await RegionHome.make(['--no-demo', '--copies', '1'])
  await home.up()
  const url = `http://${(await home.status()).api}/console/`
  await using browser = await launchChromium()
  const [first, second]: [number[][], number[][]] = [[], []]
  for (let i = 0; i < LOADS; i++) {
    await using context = await browser.newContext()
    first.push(await load(context, url))
    second.push(await load(context, url))
  }
  return [
    {
      title: `Loading the console on loopback, median of ${LOADS}`,
      compared: "a browser with an empty cache, and one that has the console's files",
      settings: { chromium: browser.version() },
      columns: [
        { name: 'first paint', unit: 'ms' },
        { name: 'usable', unit: 'ms' },
        { name: 'loaded, with headers', unit: 'KB' },
      ],
      ratio: { column: 'first paint', baseline: 'first visit', better: 'lower' },
      rows: [
        { name: 'first visit', values: medians(first) },
        { name: 'second visit', values: medians(second) },
      ],
    },
  ]
}
