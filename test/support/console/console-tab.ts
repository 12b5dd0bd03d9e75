/** A browser tab with the console, which is used as people use it: by the roles and names of what it shows. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core'

/** Starts of instances take long on a busy machine. */
const WAIT_MS_MAX = 90_000
const TAB_STOPS_MAX = 150

const AXE = fileURLToPath(import.meta.resolve('axe-core/axe.min.js'))

export class ConsoleTab {
  readonly page: Page
  /** Errors of scripts, violations of the content security policy, and requests to other origins. */
  readonly problems: string[] = []

  private constructor(page: Page) {
    this.page = page
    page.setDefaultTimeout(WAIT_MS_MAX)
    page.on('pageerror', (error) => this.problems.push(error.stack ?? error.message))
    page.on('console', (message) => {
      // Refusals of the API are shown by the page.
      if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
        this.problems.push(message.text())
    })
  }

  /** Opens a tab that shares nothing with the others. */
  static async open(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<ConsoleTab> {
    const viewport = { width: 1280, height: 900 }
    const context = await browser.newContext({ viewport, timezoneId: 'Asia/Kolkata', ...options })
    const tab = new ConsoleTab(await context.newPage())
    context.on('request', (request) => {
      if (new URL(request.url()).hostname !== new URL(url).hostname) tab.problems.push(`request to ${request.url()}`)
    })
    await tab.page.goto(url)
    return tab
  }

  /** @param path such as `clusters/demo/load` */
  async visit(path: string): Promise<void> {
    await this.page.evaluate(`location.hash = ${JSON.stringify(`#/${path}`)}`)
  }

  /** Returns the open dialog, or else the page. */
  get #front(): Locator {
    return this.page.locator('dialog[open], body:not(:has(dialog[open]))')
  }

  button(name: string | RegExp): Locator {
    return this.#front.getByRole('button', { name, exact: true })
  }

  link(name: string): Locator {
    return this.page.getByRole('main').getByRole('link', { name, exact: true })
  }

  field(label: string | RegExp): Locator {
    return this.#front.getByLabel(label, { exact: true })
  }

  /** Returns a table, a zone or a block of text by its label. */
  part(label: string): Locator {
    return this.#front.getByRole('group', { name: label, exact: true })
  }

  /** Waits until a text is visible. */
  async sees(text: string | RegExp, within = this.page.locator('body')): Promise<void> {
    try {
      await within.getByText(text).filter({ visible: true }).first().waitFor()
    } catch (cause) {
      throw new Error(
        `the page does not show ${text}:\n${(await this.page.innerText('body')).replaceAll(/\s+/g, ' ')}`,
        { cause },
      )
    }
  }

  /** Submits the open dialog, and waits until it has closed. */
  async submit(): Promise<void> {
    await this.page.locator('dialog[open] button[type=submit]').click()
    await this.page.locator('dialog [role=alert], body:not(:has(dialog[open]))').first().waitFor()
    assert.deepEqual(await this.page.locator('dialog [role=alert]').allInnerTexts(), [])
  }

  /** Waits for the end of an action, and closes its report. @returns the report */
  async completion(title: string): Promise<string> {
    const report = this.page.locator('.progress:not(.running)', { hasText: title })
    const text = await report.innerText()
    assert.match((await report.getAttribute('class')) ?? '', /\bdone\b/, text)
    await report.getByRole('button').dispatchEvent('click')
    return text
  }

  /** Presses Tab until the element has the focus. */
  async tabTo(target: Locator): Promise<void> {
    await target.and(this.page.locator(':not(:disabled)')).waitFor()
    for (let stops = 0; stops < TAB_STOPS_MAX; stops++) {
      if ((await target.and(this.page.locator(':focus-visible')).count()) > 0) return
      await this.page.keyboard.press('Tab')
    }
    assert.fail(`the keyboard does not reach ${target}`)
  }

  async pressOn(target: Locator, key = 'Enter'): Promise<void> {
    await this.tabTo(target)
    await this.page.keyboard.press(key)
  }

  /** Lists what axe-core finds, markup that has come from data, and content that is wider than the window. */
  async findings(): Promise<string[]> {
    await this.page.locator('.loading').first().waitFor({ state: 'detached' })
    if (!(await this.page.evaluate(`'axe' in window`))) await this.page.evaluate(readFileSync(AXE, 'utf8'))
    return this.page.evaluate(`axe.run({ preload: false, resultTypes: ['violations'] }).then(({ violations }) => [
      ...violations.flatMap(({ id, nodes }) => nodes.map((node) => id + ': ' + node.html + ' ' + node.failureSummary)),
      ...[...document.querySelectorAll('body :is(script, marquee, img[src=x])')].map((each) => 'markup: ' + each.outerHTML),
      ...[document.documentElement, ...document.querySelectorAll('dialog[open]')]
        .filter((each) => each.scrollWidth > each.clientWidth).map((each) => each.localName + ' scrolls sideways'),
    ])`)
  }

  async close(): Promise<void> {
    await this.page.context().close()
    assert.deepEqual(this.problems, [])
  }
}
