// e2e: release
/**
 * Opens every page and dialog of the console in Chromium, light and dark and in three widths. It fails on findings of
 * axe-core. `--folder` receives screenshots. `--only` and `--widths` take lists, with commas. With `--ordinary-user`, the region does not run as root.
 */
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { chromiumProblem, launchChromium } from '../../support/console/chromium.ts'
import { ConsoleTab } from '../../support/console/console-tab.ts'
import { SCHEMES, setLook, setUpEditor, VIEWS, WIDTHS } from '../../support/console/console-views.ts'
import { LoadedRegion, ORDERS } from '../../support/console/loaded-region.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { pause } from '../../support/harness/waiting.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

const text = { type: 'string' } as const
const { values } = parseArgs({
  options: { folder: text, only: text, widths: text, 'ordinary-user': { type: 'boolean' } },
})
const { folder } = values
const widths = values.widths?.split(',').map(Number) ?? WIDTHS
const isWanted = (name: string): boolean => values.only?.split(',').includes(name) ?? true

async function examine(tab: ConsoleTab, name: string): Promise<void> {
  const findings: string[] = []
  for (const width of widths)
    for (const scheme of SCHEMES) {
      await setLook(tab, width, scheme)
      findings.push(...(await tab.findings()).map((finding) => `${width}, ${scheme}: ${finding}`))
      if (folder === undefined) continue
      const fullPage = (await tab.page.locator('dialog[open]').count()) === 0
      await tab.page.screenshot({ path: join(folder, `${name}-${width}-${scheme}.png`), fullPage })
    }
  assert.deepEqual(findings, [])
}

/** Lets the region find a missing index. */
async function provokeRecommendation(region: LoadedRegion): Promise<void> {
  const table = '"<marquee>events"'
  await region.query(`CREATE TABLE ${table} AS SELECT id, md5(id::text) AS code FROM generate_series(1, 200000) id`)
  await region.query(`ANALYZE ${table}`)
  region.addSession([`SELECT * FROM ${table} WHERE code = 'x'`], performance.now() + 10_000)
  await pause(10_000)
  console.log((await region.home.borealis('recommendations', 'demo', '--analyze')).output)
}

it('every page of the console is accessible', { skip: await chromiumProblem() }, async (t) => {
  if (folder !== undefined) mkdirSync(folder, { recursive: true })
  const found = values['ordinary-user'] ? await OrdinaryUser.find() : undefined
  if (typeof found === 'string') throw new Error(found)
  using user = found
  await using region = await LoadedRegion.start(user)
  region.addLockWaits(2)
  region.addLockWaits(4, performance.now() + 15_000)
  region.addSession([`SELECT count(*) FROM ${ORDERS} a, ${ORDERS} b WHERE a.id + b.total > 7`, 'SELECT pg_sleep(0.4)'])
  await region.home.borealis('snapshot', 'create', 'demo', 'before-release')
  if (isWanted('proxies')) await succeeds(region.home, 'proxy', 'create', 'demo')
  if (isWanted('recommendations')) await provokeRecommendation(region)
  await using browser = await launchChromium()
  const link = await region.link()
  const tab = await ConsoleTab.open(browser, link.replace(/#.*/, ''))
  await tab.sees('Access key ID')
  if (isWanted('sign-in')) await t.test('sign-in', () => examine(tab, 'sign-in'))
  await tab.page.goto(link)
  await tab.sees('Create cluster')
  if (isWanted('sql')) await setUpEditor(tab)
  for (const [name, open] of Object.entries(VIEWS).filter(([each]) => isWanted(each))) {
    await t.test(name, () => open(tab).then(() => examine(tab, name)))
    await tab.page.keyboard.press('Escape')
  }
  if (isWanted('recommendations')) {
    await VIEWS.recommendations(tab)
    await tab
      .button(/^Dismiss: /)
      .first()
      .click()
    await tab.button('Dismissed').click()
    await tab.sees('Reactivate')
  }
  await tab.close()
})
