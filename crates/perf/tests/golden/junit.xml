<?xml version="1.0" encoding="UTF-8"?>
<testsuites>
  <testsuite name="performance of pay/&#39;api&#39; &lt;b&gt;&amp;|[é]&quot;x&quot;" tests="7" failures="3" errors="0" skipped="2">
    <testcase classname="pay/&#39;api&#39; &lt;b&gt;&amp;|[é]&quot;x&quot;" name="wall-time"><failure message="+28.4 % (+28.3 % … +28.6 %); fail: beyond +10.0 %"/></testcase>
    <testcase classname="pay/&#39;api&#39; &lt;b&gt;&amp;|[é]&quot;x&quot;" name="cpu-time"><system-out>+6.9 % (+6.8 % … +7.0 %); warn</system-out></testcase>
    <testcase classname="pay/&#39;api&#39; &lt;b&gt;&amp;|[é]&quot;x&quot;" name="peak-memory"><system-out>0.0 % (−0.1 % … +0.1 %); pass</system-out></testcase>
    <testcase classname="pay/&#39;api&#39; &lt;b&gt;&amp;|[é]&quot;x&quot;" name="throughput"><failure message="−15.8 % (−15.9 % … −15.8 %); fail: beyond −9.1 %"/></testcase>
    <testcase classname="pay/&#39;api&#39; &lt;b&gt;&amp;|[é]&quot;x&quot;" name="start"><skipped message="inconclusive: too noisy to rule out a regression"/></testcase>
    <testcase classname="pay/&#39;api&#39; &lt;b&gt;&amp;|[é]&quot;x&quot;" name="errors"><failure message="+∞ % (+935 % … +∞ %); fail: beyond +10.0 %"/></testcase>
    <testcase classname="pay/&#39;api&#39; &lt;b&gt;&amp;|[é]&quot;x&quot;" name="queue"><skipped message="inconclusive: no work was done in 5 of 5 blocks"/></testcase>
  </testsuite>
</testsuites>
