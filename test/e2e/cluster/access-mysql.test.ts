// e2e: if-time
import { describeAccess } from './access-suite.ts'

describeAccess('mysql')
