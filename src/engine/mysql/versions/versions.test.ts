import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { hostServer, packagedSeries, parseServerRelease, seriesOf, versionOf } from './versions.ts'

describe('versions of MySQL', () => {
  it('have the name of an Aurora release only for 8.0', () => {
    assert.match(versionOf('8.0').name, /^8\.0\.mysql_aurora\.3\.\d+\.\d+$/)
    assert.equal(versionOf('9.7').name, '9.7')
    for (const series of ['8.0', '8.4', '9.7']) assert.equal(seriesOf(versionOf(series).name), series)
  })

  it('follow from the distribution', () => {
    assert.equal(packagedSeries({ ids: ['ubuntu', 'debian'], release: '24.04' }), '8.0')
    assert.equal(packagedSeries({ ids: ['ubuntu', 'debian'], release: '25.10' }), '8.4')
    assert.equal(packagedSeries({ ids: ['debian'], release: '12' }), '9.7')
  })

  it('are read from the server, which must be MySQL 8.0.30 or later', () => {
    const output = (version: string) => `/usr/sbin/mysqld  Ver ${version} for Linux on x86_64 (MySQL Community Server)`
    assert.equal(parseServerRelease(output('8.0.43')), '8.0.43')
    assert.equal(parseServerRelease(output('8.4.6-6')), '8.4.6')
    assert.throws(() => parseServerRelease(output('8.0.29')), /8\.0\.30 or later is needed, not MySQL 8\.0\.29/)
    assert.throws(() => parseServerRelease(output('5.7.44')), { code: 'NotInstalled' })
    assert.throws(() => parseServerRelease(output('10.11.18-MariaDB')), { code: 'NotInstalled' })
    assert.throws(() => parseServerRelease('bash'), { code: 'NotInstalled' })
  })

  it('are not read from a program that fails', () => {
    assert.throws(() => hostServer('/bin/false'), {
      code: 'NotInstalled',
      message: /\/bin\/false cannot run: .*status 1/,
    })
    assert.throws(() => hostServer('/etc/hostname'), { code: 'NotInstalled', message: /cannot run/ })
  })
})
