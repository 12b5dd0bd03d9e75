// e2e: release
import { PYTHON, SUITE_DATABASE, testSuite } from './orm-suite.ts'

testSuite('sqlalchemy', {
  schemas: ['test_schema', 'test_schema_2'],
  extensions: ['citext', 'hstore'],
  command: ({ host, port, user, password }, only) => {
    const place = host.startsWith('/')
      ? `${user}@/${SUITE_DATABASE}?host=${host}&port=${port}`
      : `${user}:${encodeURIComponent(password)}@${host}:${port}/${SUITE_DATABASE}`
    const options = ['--dburi', `postgresql+psycopg2://${place}`, '--backend-only', '-p', 'no:cacheprovider', '-v']
    // The memory tests fork with an open connection. That breaks TLS with any server, and leaves their tables behind.
    return [PYTHON, '-m', 'pytest', ...options, '-m', 'not memory_intensive', ...(only?.split(',') ?? ['test'])]
  },
  environment: () => ({ PYTHONPATH: 'lib' }),
  resultLine: /^(?<name>test\/\S+.*?) (?<result>PASSED|FAILED|ERROR|SKIPPED|XFAIL|XPASS)/gm,
})
