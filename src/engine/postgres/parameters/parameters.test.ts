import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EngineError } from '../../interface/engine-error.ts'
import { checkParameters, parameterProblem, settingLine } from './parameters.ts'

describe('parameters', () => {
  it('can be set if they only affect the database', () => {
    checkParameters({
      work_mem: '8MB',
      Synchronous_Commit: 'off',
      wal_level: 'logical',
      'auto_explain.log_analyze': 'on',
    })
  })

  it('can load the allowed libraries', () => {
    for (const value of ['', 'pg_stat_statements', 'auto_explain, pg_prewarm'])
      assert.equal(parameterProblem('shared_preload_libraries', value), undefined)
  })

  it('can name plugins that are installed, and users as roles of workers', () =>
    checkParameters({ output_plugin_libraries: 'pgoutput, wal2json', 'pg_partman_bgw.role': 'postgres' }))

  it('can be safer than the defaults', () => assert.equal(parameterProblem('full_page_writes', 'on'), undefined))

  for (const [name, value] of [
    ['fsync', 'off'],
    ['FSYNC', 'off'],
    ['data_sync_retry', 'on'],
    ['zero_damaged_pages', 'on'],
    ['wal_level', 'minimal'],
    ['password_encryption', 'MD5'],
    ['archive_command', 'cp %p /elsewhere'],
    ['data_directory', '/elsewhere'],
    ['Listen_Addresses', '*'],
    ['recovery_target_time', '2026-01-01'],
    ['include', '/etc/passwd'],
    ['work_mem', "8MB'\nfsync = 'off"],
    ['work_mem\nfsync', 'off'],
    ["work_mem = '1MB' #", ''],
    ['a.b.c', 'x'],
    ['shared_preload_libraries', 'nosuch'],
    ['shared_preload_libraries', 'auto_explain, /tmp/evil.so'],
    ['shared_preload_libraries', '$libdir/../../evil'],
    ['shared_preload_libraries', 'auto_explain,,pg_prewarm'],
    ['Session_Preload_Libraries', 'basebackup_to_shell'],
    ['local_preload_libraries', 'auto_explain'],
    ['jit_provider', '../../../tmp/evil'],
    ['dynamic_library_path', '/tmp'],
    ['extension_control_path', '/tmp'],
    ['oauth_validator_libraries', 'evil'],
    ['extension_destdir', '/tmp'],
    ['output_plugin_libraries', 'pgoutput, /tmp/other.so'],
    ['output_plugin_libraries', 'basic_archive'],
    ['pg_partman_bgw.role', 'rdsadmin'],
    ['PG_Partman_BGW.Role', 'rdsrepladmin'],
    ['pg_partman_bgw.role', 'pg_execute_server_program'],
    ['cron.enable_superuser_jobs', '1'],
    ['cron.use_background_workers', '0'],
    ['cron.host', '/tmp'],
    ['cron.of_a_later_release', 'x'],
    ['pglogical.temp_directory', '/tmp'],
    ['pglogical.extra_connection_options', 'passfile=/tmp/other'],
    ['plperl.on_init', 'print 1'],
    ['pltcl.start_proc', 'public.start'],
    ['postgis.enable_outdb_rasters', '1'],
    ['ssl_dh_params_file', '/etc/passwd'],
    ['huge_pages', 'on'],
    ['dynamic_shared_memory_type', 'mmap'],
    ['ssl_max_protocol_version', 'TLSv1.1'],
    ['ignore_invalid_pages', 'on'],
    ['pre_auth_delay', '60'],
  ] as const) {
    it(`are refused if they could break an instance or its data: ${JSON.stringify(name)}`, () => {
      assert.throws(
        () => checkParameters({ work_mem: '8MB', [name]: value }),
        (error) =>
          error instanceof EngineError && error.code === 'BadParameter' && !error.message.includes('work_mem: 8'),
      )
    })
  }

  it('are refused with one message that contains all reasons', () => {
    assert.throws(
      () => checkParameters({ fsync: 'off', port: '1' }),
      /cannot be set: fsync: commits would be acknowledged .*; port: the instance sets it$/,
    )
  })

  it('are quoted in the configuration file', () => {
    assert.equal(settingLine('Search_Path', `"$user", o'neil\\`), `search_path = '"$user", o''neil\\\\'`)
  })
})
