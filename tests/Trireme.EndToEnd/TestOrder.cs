using System.Security.Cryptography;
using System.Text;
using Trireme.EndToEnd;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestClassOrderer<TestOrder>]
[assembly: TestMethodOrderer<TestOrder>]

namespace Trireme.EndToEnd;

/// <summary>
/// The tests share a lab, and each meets what those before have done to it. So that a failure can be had again, their order is the same on every machine: by name, or shuffled by
/// the word in <c>TRIREME_TEST_ORDER</c>. Every order has to pass.
/// </summary>
public sealed class TestOrder : ITestClassOrderer, ITestMethodOrderer
{
    public IReadOnlyCollection<T?> OrderTestClasses<T>(IReadOnlyCollection<T?> testClasses)
        where T : notnull, ITestClass =>
        [.. testClasses.OrderBy(c => c is IXunitTestClass test && LabFixture.IsUnusedBy(test)).ThenBy(c => Rank(c?.TestClassName ?? ""), StringComparer.Ordinal)];

    public IReadOnlyCollection<T?> OrderTestMethods<T>(IReadOnlyCollection<T?> testMethods)
        where T : notnull, ITestMethod =>
        [.. testMethods.OrderBy(m => Rank(m?.MethodName ?? ""), StringComparer.Ordinal)];

    private static string Rank(string name) =>
        Environment.GetEnvironmentVariable("TRIREME_TEST_ORDER") is { Length: > 0 } word ? Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(word + name))) : name;
}
